#!/usr/bin/env python3
"""Shows with made-up recordings that each fault is counted, and that it fails a scene."""

import sys
import unittest
from pathlib import Path

sys.path += [str(Path(__file__).resolve().parents[2] / folder) for folder in ("testkit", "compat/migration")]
from recording import Call, Fact, Measure, Period, Recording, View
from report import complaints, kept_of_nacos
from run import SCENES

APP, GROUP = "2.4.3-direct-0", "2.4.3-direct"
PERIOD = Period("mishap", 10, 30)
VERSIONS = [Fact(0, "it", "version", 1), Fact(12, "it", "version", 2)]


def figures(kind: str, facts: list[Fact], views: dict[float, list[int]]) -> dict[Measure, float]:
    recording = Recording([PERIOD], [], [View(at, APP, kind, "it", numbers) for at, numbers in views.items()], facts)
    return {measure: figure for measure, figure in recording.count(GROUP, PERIOD).items() if figure}


def failing(kind: str, times: int, period: Period = PERIOD) -> Recording:
    """Only the clients of the way `direct` have failures."""
    return Recording([period], [Call(11, APP, kind, ""), Call(11, "2.4.3-nginx-0", kind, ""), *[Call(11, APP, kind, "503")] * times])


def passes(scene: str, *plays: Recording) -> bool:
    return not list(complaints(SCENES[scene], list(plays)))


class Counting(unittest.TestCase):
    def test_a_list_is_short_while_it_lacks_a_living_instance(self) -> None:
        assert figures("list", [Fact(0, "it", "alive", 80)], {1: [80], 15: [], 17: [80]}) == {Measure.SHORT_LISTS: 2}

    def test_a_list_is_stale_from_three_seconds_after_a_death(self) -> None:
        facts = [Fact(0, "it", "alive", 80), Fact(12, "it", "dead", 80)]
        assert figures("list", facts, {1: [80], 20: []}) == {Measure.STALE_LISTS: 5}
        assert figures("list", facts, {1: [80], 13: []}) == {}

    def test_an_older_list_is_a_step_back_also_after_an_empty_one(self) -> None:
        found = figures("list", VERSIONS, {1: [1], 13: [2], 20: [], 21: [1], 23: [2]})
        assert found == {Measure.SHORT_LISTS: 1, Measure.STALE_LISTS: 2, Measure.STEPS_BACK: 1}

    def test_an_older_content_and_a_false_deletion_are_steps_back(self) -> None:
        found = figures("config", VERSIONS, {1: [1], 13: [2], 20: [1], 21: [2], 28: []})
        assert found == {Measure.STALE_CONFIGS: 3, Measure.STEPS_BACK: 2}

    def test_a_client_is_down_until_it_reports_up(self) -> None:
        assert figures("health", [], {1: [1], 15: [0], 19: [1]}) == {Measure.DOWN: 4}

    def test_one_failed_call_beyond_the_limit_fails_a_scene(self) -> None:
        assert passes("killed-node", failing("query", 1))
        assert not passes("killed-node", failing("query", 2))

    def test_no_call_may_fail_after_the_mishap(self) -> None:
        assert not passes("killed-node", failing("query", 1, Period("afterwards", 10, 30)))

    def test_failed_writes_are_excused_only_without_a_majority(self) -> None:
        assert not passes("partition", failing("publish", 9))
        assert passes("two-nodes-down", failing("publish", 9))

    def test_a_scene_with_several_plays_is_judged_by_their_mean(self) -> None:
        assert passes("paused-node", *(failing("query", times) for times in (33, 0, 0)))
        assert not passes("paused-node", *(failing("query", times) for times in (11, 11, 12)))

    def test_no_limit_is_above_the_figure_of_nacos_without_a_reason(self) -> None:
        for name, ways in kept_of_nacos().items():
            for way, limits in SCENES[name].limits.items():
                assert limits.exceeding(ways[way]) == set(limits.above_nacos), (name, way)


if __name__ == "__main__":
    unittest.main()
