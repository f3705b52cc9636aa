"""Warnings that a process logs once."""

import functools
import logging


@functools.lru_cache(maxsize=1024)
def warn_once(text: str) -> None:
    """Logs the text, unless it is among the last 1024 different ones."""
    logging.getLogger("hapax").warning("%s", text)
