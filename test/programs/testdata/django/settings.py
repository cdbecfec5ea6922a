"""The settings of a small shop. The server and the user come from libpq's environment variables."""

SECRET_KEY: str = "only-for-tests"
USE_TZ: bool = True
DEFAULT_AUTO_FIELD: str = "django.db.models.BigAutoField"
INSTALLED_APPS: list[str] = ["django.contrib.contenttypes", "django.contrib.auth", "django.contrib.sessions", "shop"]
DATABASES: dict[str, dict[str, str]] = {"default": {"ENGINE": "django.db.backends.postgresql", "NAME": "app"}}
