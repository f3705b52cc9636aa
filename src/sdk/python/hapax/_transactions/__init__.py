"""Follows the transactions of Django and SQLAlchemy that can still undo what a work has written or queued."""

import sys
from importlib import import_module


def install() -> None:
    """Watches the libraries that the application has imported."""
    if "django.db" in sys.modules:
        import_module(".django", __name__)
    if "sqlalchemy.engine" in sys.modules:
        import_module(".sqlalchemy", __name__)
