# SPDX-License-Identifier: Apache-2.0
"""Keeps a copy of the current records in PostgreSQL, from the change feed (docs/change-feed.md):

    python3 mirror.py 'person/*/' --database 'dbname=warehouse'

It needs psycopg2, and finds Strongroom through the STRONGROOM_* variables.

One transaction locks the stored position, applies the page that follows it, and stores the next position. The process
itself has no state, so it may be killed at any time, and a second one does no harm. It waits while Strongroom is
unavailable, and exits after any other error, so run it under a supervisor such as systemd.
"""

import argparse
import logging
import time
from typing import Any

import psycopg2  # type: ignore

from strongroom import Client, FeedChange, FeedPage, FeedType, errors

# A key can exceed the size limit of an index entry, and one such record would stop the mirror before all later erasures.
# So one index has the key's hash, and the other has its first bytes.
HEAD_BYTES = 256
SCHEMA = f"""
    SELECT pg_advisory_xact_lock(hashtext('strongroom mirror'));  -- IF NOT EXISTS ignores concurrent transactions
    CREATE TABLE IF NOT EXISTS feed (
        id boolean PRIMARY KEY DEFAULT true CHECK (id),  -- there is one row
        position bytea NOT NULL DEFAULT '',
        complete_revision bigint NOT NULL DEFAULT 0,     -- 0: the first copy of the records is not complete yet
        restarts text[] NOT NULL DEFAULT '{{}}');        -- the reason for each time that the copy was discarded
    INSERT INTO feed DEFAULT VALUES ON CONFLICT DO NOTHING;
    SELECT FROM feed FOR UPDATE;  -- every transaction locks this first, which prevents deadlocks
    CREATE TABLE IF NOT EXISTS records (
        key bytea NOT NULL, value bytea NOT NULL, mod_revision bigint NOT NULL, written timestamptz NOT NULL);
    CREATE UNIQUE INDEX IF NOT EXISTS records_by_key ON records (sha256(key));
    CREATE INDEX IF NOT EXISTS records_by_head ON records (substr(key, 1, {HEAD_BYTES}))"""
PUT = """INSERT INTO records VALUES (%s, %s, %s, %s) ON CONFLICT (sha256(key))
         DO UPDATE SET value = excluded.value, mod_revision = excluded.mod_revision, written = excluded.written"""
DELETE = "DELETE FROM records WHERE sha256(key) = sha256(%s)"
DELETE_SUBJECT = f"DELETE FROM records WHERE substr(key, 1, {HEAD_BYTES}) BETWEEN %s AND %s AND position(%s IN key) = 1"


def apply(sql: Any, change: FeedChange) -> None:
    match change.type:
        case FeedType.PUT:
            assert change.version is not None
            record = change.version.record
            sql.execute(PUT, (record.key, record.value, record.mod_revision, change.time))
        case FeedType.DELETE:
            sql.execute(DELETE, (change.key,))
        case FeedType.PURGE:
            # This matters even without a history: if the record's deletion was purged too, the feed has no DELETE.
            sql.execute(DELETE + " AND mod_revision < %s", (change.key, change.before_revision))
        case FeedType.HIDE | FeedType.RESTORE | FeedType.ERASE:
            # A hidden subject need not be kept, because all of its records follow a RESTORE.
            head = change.subject[:HEAD_BYTES]
            sql.execute(DELETE_SUBJECT, (head, head.ljust(HEAD_BYTES, b"\xff"), change.subject))


def copy_page(client: Client, database: Any, options: argparse.Namespace) -> FeedPage | None:
    """Applies and returns the next page. If the feed cannot continue, discards the copy, and returns None."""
    with database, database.cursor() as sql:  # one transaction
        sql.execute("SELECT position FROM feed FOR UPDATE")
        position = bytes(sql.fetchone()[0])
        try:
            page = client.changes(options.keys, position, page_size=options.page_size)
        except (errors.Compacted, errors.Replaced) as error:
            # The copy may have lost writes or erased people, and no feed will name them.
            logging.warning("discarding the copy: %s", error)
            sql.execute("TRUNCATE records")
            sql.execute(
                "UPDATE feed SET position = '', complete_revision = 0, restarts = array_append(restarts, %s)",
                (error.code,),
            )
            return None
        for change in page.changes:
            apply(sql, change)
        if page.position != position:
            sql.execute(
                "UPDATE feed SET position = %s, complete_revision = %s", (page.position, page.complete_revision)
            )
        return page


def follow(client: Client, database: Any, options: argparse.Namespace) -> None:
    """Copies pages until the copy is discarded."""
    was_retained = True
    while True:
        try:
            page = copy_page(client, database, options)
        except (errors.Timeout, errors.Unavailable) as error:
            logging.warning("%s; retrying", error)
            time.sleep(options.interval)
            continue
        if page is None:
            return
        if was_retained and not page.retained:
            logging.warning("no retention covers %s, so a compaction can make the mirror start again", options.keys)
        was_retained = page.retained
        if not page.more:
            time.sleep(options.interval)


def main() -> None:
    parser = argparse.ArgumentParser(description="Keeps a copy of Strongroom's records in PostgreSQL.")
    parser.add_argument("keys", help="a prefix, or a pattern such as 'person/*/'")
    parser.add_argument("--database", default="", help="a connection string; put the password in ~/.pgpass")
    parser.add_argument("--interval", type=float, default=5, help="the seconds between polls")
    parser.add_argument("--page-size", type=int, default=1000, help="the maximum of changes in a transaction")
    options = parser.parse_args()
    database = psycopg2.connect(options.database)
    with database, database.cursor() as sql:
        sql.execute(SCHEMA)
    while True:
        with Client() as client:  # a client stays with its first cluster, so a takeover needs a new one
            follow(client, database, options)


if __name__ == "__main__":
    main()
