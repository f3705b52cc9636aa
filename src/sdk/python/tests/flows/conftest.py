"""The tests of flows. `POSTGRESQL` and `MARIADB` name servers, as `python3 -m harness.servers postgresql,mariadb` sets them."""

import django
import pymysql
import pytest
from databases import MARIADB, POSTGRESQL, SQLITE
from django.conf import settings

pymysql.install_as_MySQLdb()
settings.configure(
    SECRET_KEY="for tests",
    ALLOWED_HOSTS=["testserver"],
    DATABASES={
        "default": {"ENGINE": "django.db.backends.sqlite3", "NAME": SQLITE.database},
        **{
            alias: {"ENGINE": f"django.db.backends.{engine}", "NAME": url.database, "USER": url.username, "HOST": url.host,
                    "PORT": url.port}
            for alias, engine, url in [("postgres", "postgresql", POSTGRESQL), ("mysql", "mysql", MARIADB)]
        },
    },
    INSTALLED_APPS=["hapax.django"],
    MIDDLEWARE=["hapax.django.IdempotencyMiddleware"],
)
django.setup()


@pytest.fixture(autouse=True)
def client(hapax_client):
    return hapax_client


def pytest_unconfigure(config):
    stats = config.pluginmanager.get_plugin("terminalreporter").stats
    passed, failed, errors, skipped = (len(stats.get(name, ())) for name in ("passed", "failed", "error", "skipped"))
    print(f"{passed} passed; {failed + errors} failed; {skipped} skipped")
