#!/usr/bin/env python3
"""Shows with made-up recordings that each fault is counted, and that it fails the comparison."""

import sys
import unittest
from pathlib import Path

sys.path += [str(Path(__file__).resolve().parents[2] / folder) for folder in ("testkit", "compat/migration")]
from recording import Call, Fact, Measure, Period, Recording, View
from report import compare, compare_plays
from scenes import SCENES

APP, GROUP = "2.4.3-direct-0", "2.4.3-direct"
PERIOD = Period("mishap", 10, 30)
VERSIONS = [Fact(0, "it", "version", 1), Fact(12, "it", "version", 2)]


def figures(kind: str, facts: list[Fact], views: dict[float, list[int]]) -> dict[Measure, float]:
    recording = Recording([PERIOD], [], [View(at, APP, kind, "it", numbers) for at, numbers in views.items()], facts)
    return {measure: figure for measure, figure in recording.count(GROUP, PERIOD).items() if figure}


def failing(kind: str, times: int) -> Recording:
    return Recording([PERIOD], [Call(11, APP, kind, ""), *[Call(11, APP, kind, "503")] * times])


def worse(scene: str, nacos: Recording, muster: Recording) -> list[Measure]:
    return [measure for row in compare(SCENES[scene], nacos, muster) for measure in row.worse()]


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

    def test_more_failed_calls_are_worse_only_beyond_the_noise(self) -> None:
        assert worse("killed-node", failing("query", 0), failing("query", 3)) == [Measure.FAILED_CALLS]
        assert worse("killed-node", failing("query", 25), failing("query", 35)) == []

    def test_failed_writes_are_excused_only_without_a_majority(self) -> None:
        assert worse("killed-node", failing("publish", 0), failing("publish", 9)) == [Measure.FAILED_WRITES]
        assert worse("two-nodes-down", failing("publish", 0), failing("publish", 9)) == []

    def test_a_step_back_in_a_partition_fails_although_nacos_has_it_too(self) -> None:
        both = failing("query", 0)
        both.facts, both.views = VERSIONS, [View(13, APP, "config", "it", [2]), View(14, APP, "config", "it", [1])]
        assert worse("partition", both, both) == [Measure.STEPS_BACK]

    def test_a_slow_start_of_nacos_does_not_excuse_stale_lists_after_an_outage(self) -> None:
        def stale_until(end: float) -> Recording:
            return Recording([PERIOD], [Call(11, APP, "query", "")], [View(1, APP, "list", "it", [1]), View(end, APP, "list", "it", [2])], VERSIONS)

        assert worse("lost-volumes", stale_until(29), stale_until(26)) == [Measure.STALE_LISTS]
        assert worse("lost-volumes", stale_until(29), stale_until(24)) == []

    def test_a_scene_with_several_plays_is_judged_by_their_mean_with_the_usual_margin(self) -> None:
        scene = SCENES["paused-node"]

        def is_worse(*failures: int) -> bool:
            muster = {name: failing("query", times) for name, times in zip(scene.recording_names, failures, strict=True)}
            return any(row.worse() for row in compare_plays(scene, dict.fromkeys(muster, failing("query", 0)), muster))

        assert is_worse(3, 3, 3) and is_worse(0, 0, 7)
        assert not is_worse(6, 0, 0)


if __name__ == "__main__":
    unittest.main()
