"""A web service that stores a row for each request. Its settings come from the environment."""

import os
from collections.abc import Callable

import sqlalchemy

engine = sqlalchemy.create_engine(os.environ["DATABASE_URL"], pool_recycle=int(os.environ["POOL_LIFETIME"]))
ORDER = sqlalchemy.text("INSERT INTO orders DEFAULT VALUES RETURNING session_user")


def app(_request: dict[str, object], start_response: Callable[[str, list[tuple[str, str]]], object]) -> list[bytes]:
    """Responds with the name of the database user, or with the error."""
    try:
        with engine.begin() as connection:
            status, text = "200 OK", connection.execute(ORDER).scalar()
    except sqlalchemy.exc.SQLAlchemyError as error:
        status, text = "500 Internal Server Error", str(error)

    start_response(status, [])
    return [text.encode()]
