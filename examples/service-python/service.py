"""An HTTP service whose connection pool uses a leased PostgreSQL user. docs/use/python.md says how to run it."""

import http.server
import os
import signal
import threading
import time

import hvac
import sqlalchemy


class DatabaseUser:
    """A database user that is replaced while the program runs."""

    def __init__(self):
        self.data = None  # username and password
        self.vault = None  # has the token that leased the user, with which the user ends

    def keep(self, stop, changed):
        """Leases a user whenever the last one is about to end, or gone, until the event stop is set."""
        wait = 1
        while not stop.is_set():
            try:
                self.hold(stop, changed)
                wait = 1
            except (hvac.exceptions.VaultError, OSError) as error:
                print("database user:", error, flush=True)
                stop.wait(wait)  # a target that fails is not asked more and more
                wait = min(2 * wait, 30)
        if self.vault:
            revoke(self.vault)

    def hold(self, stop, changed):
        """Leases a user and returns when it can be kept no longer."""
        vault = hvac.Client(namespace=os.environ.get("VAULT_NAMESPACE"))  # it reads VAULT_ADDR and VAULT_CACERT itself
        token = vault.auth.approle.login(os.environ["ROLE_ID"], os.environ.get("SECRET_ID"))["auth"]
        lease = vault.read("postgresql/creds/readonly")
        old, self.vault, self.data = self.vault, vault, lease["data"]
        changed()
        if old:  # the pool has moved over in a minute
            timer = threading.Timer(60, revoke, [old])
            timer.daemon = True
            timer.start()

        left = whole = min(token["lease_duration"], lease["lease_duration"])
        since = time.monotonic()
        while not stop.wait(5):
            used = time.monotonic() - since
            if used > left - whole / 10:
                return
            try:
                vault.sys.read_lease(lease["lease_id"])  # refused if somebody has revoked it
                if used > left * 2 / 3:
                    asked = time.monotonic()
                    left = min(
                        vault.auth.token.renew_self()["auth"]["lease_duration"],
                        vault.sys.renew_lease(lease["lease_id"])["lease_duration"],
                    )
                    since = asked
            except (hvac.exceptions.InvalidRequest, hvac.exceptions.Forbidden):
                return  # it is gone, or lives to its end and no further
            except (hvac.exceptions.VaultError, OSError) as error:
                print("renewing the database user:", error, flush=True)


def revoke(vault):
    """Ends a token, and drops the database user that it has leased."""
    try:
        vault.auth.token.revoke_self()
    except (hvac.exceptions.VaultError, OSError):
        pass  # it is gone, or ends by itself


def main():
    user, stop = DatabaseUser(), threading.Event()
    for number in (signal.SIGINT, signal.SIGTERM):
        signal.signal(number, lambda *_: stop.set())

    # The driver is named because SQLAlchemy's default differs between its versions.
    url = sqlalchemy.engine.make_url(os.environ["DATABASE_URL"])  # without a user and a password
    engine = sqlalchemy.create_engine(url.set(drivername="postgresql+psycopg2"))

    @sqlalchemy.event.listens_for(engine, "do_connect")
    def log_in(dialect, record, args, parameters):
        if not user.data:
            raise ConnectionError("there is no database user yet")
        parameters.update(user=user.data["username"], password=user.data["password"])

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            try:
                with engine.connect() as connection:
                    status, text = 200, connection.execute(sqlalchemy.text("SELECT current_user")).scalar()
            except (sqlalchemy.exc.SQLAlchemyError, OSError):
                status, text = 503, "the database is not available"
            self.send_response(status)
            self.end_headers()
            self.wfile.write(text.encode())

    # The connections of the old user are closed, each when it is free.
    keeper = threading.Thread(target=user.keep, args=(stop, engine.dispose))
    keeper.start()
    host, port = os.environ["LISTEN"].split(":")
    server = http.server.ThreadingHTTPServer((host, int(port)), Handler)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    stop.wait()
    server.shutdown()
    engine.dispose()
    keeper.join()


if __name__ == "__main__":
    main()
