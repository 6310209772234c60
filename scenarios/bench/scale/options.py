"""The options that both benchmarks take."""

import argparse
import os
from collections.abc import Callable, Collection
from pathlib import Path

from costs import COMMANDS

ALL_COMMANDS = (*COMMANDS, "hunt")


def binary(text: str) -> Path:
    path = Path(text).resolve()
    if not path.is_file() or not os.access(path, os.X_OK):
        raise argparse.ArgumentTypeError(f"{text} is not a program; `cargo build --release` makes target/release/tribunal")
    return path


def positive(text: str) -> int:
    if not text.isdecimal() or int(text) == 0:
        raise argparse.ArgumentTypeError(f"{text} is not a whole number above 0")
    return int(text)


def add_choices(parser: argparse.ArgumentParser, flag: str, known: Collection[str]) -> None:
    """Adds an option that takes some of the known names, with commas between them. Its default is all of them."""
    parser.add_argument(flag, type=some_of(known), default=list(known), metavar="A,B", help=f"of {', '.join(known)} (default: all)")


def some_of(known: Collection[str]) -> Callable[[str], list[str]]:
    def parse(text: str) -> list[str]:
        names = text.split(",")
        if unknown := [name for name in names if name not in known]:
            raise argparse.ArgumentTypeError(f"there is no {', '.join(unknown)}; choose from {', '.join(known)}")
        return names

    return parse


def parser(description: str | None) -> argparse.ArgumentParser:
    shared = argparse.ArgumentParser(description=description)
    shared.add_argument("tribunal", type=binary, metavar="TRIBUNAL", help="the release build to measure")
    add_choices(shared, "--commands", ALL_COMMANDS)
    shared.add_argument("--limit", type=positive, default=120, metavar="SECONDS",
                        help="stop each command after this much CPU time (default: %(default)s)")
    return shared
