import django
import pytest
from django.conf import settings

import hapax

settings.configure(
    SECRET_KEY="for tests",
    ALLOWED_HOSTS=["testserver"],
    DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"}},
    INSTALLED_APPS=["django.contrib.auth", "django.contrib.contenttypes", "hapax.django"],
    MIDDLEWARE=["hapax.django.IdempotencyMiddleware"],
)
django.setup()


@pytest.fixture(autouse=True)
def states(hapax_client):
    """Gives each test its own tenant, and lists the states of its records."""
    return lambda: [row["state"] for row in hapax_client.records()]


@pytest.fixture
def logged(caplog):
    """Counts a text in the log, of a process that has not warned of anything yet."""
    hapax._warnings.warn_once.cache_clear()
    return lambda text: caplog.text.count(text)


def pytest_unconfigure(config):
    stats = config.pluginmanager.get_plugin("terminalreporter").stats
    passed, failed, errors, skipped = (len(stats.get(name, ())) for name in ("passed", "failed", "error", "skipped"))
    print(f"{passed} passed; {failed + errors} failed; {skipped} skipped")
