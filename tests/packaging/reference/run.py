#!/usr/bin/env python3
"""Starts the reference deployment once, and runs the tests of this folder on it. It needs root, dnsmasq, and nginx with its module `stream`."""

import argparse
import subprocess
import sys
import unittest
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path.append(str(HERE.parents[1] / "testkit"))
from case import ReferenceCase
from isolation import contain
from reference import reference


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("muster", type=lambda text: Path(text).resolve(strict=True), help="the program")
    parser.add_argument("only", nargs="*", default=[""], help="only the tests whose file or name contains one of these texts")
    given = parser.parse_args()
    loader = unittest.TestLoader()
    loader.testNamePatterns = [f"*{text}*" for text in given.only]
    tests = loader.discover(str(HERE))
    if not tests.countTestCases():
        parser.error("there is no such test")
    subprocess.run([HERE.parents[1] / "compat/install.sh", "python-3"], check=True)
    contain()
    with reference(given.muster) as ReferenceCase.deployment:
        assert unittest.TextTestRunner(verbosity=2).run(tests).wasSuccessful(), "a test has failed"


if __name__ == "__main__":
    main()
