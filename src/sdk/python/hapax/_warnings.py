"""Warnings that a process logs once."""

import functools
import logging

from .errors import Answer


@functools.lru_cache(maxsize=1024)
def warn_once(text: str) -> None:
    """Logs the text, unless it is among the last 1024 different ones."""
    logging.getLogger("hapax").warning("%s", text)


def log_warnings(answer: Answer) -> None:
    """Logs those that a node has for the application."""
    for text in answer.get("warnings", ()):
        warn_once(text)
