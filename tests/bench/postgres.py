# SPDX-License-Identifier: Apache-2.0
"""Runs PostgreSQL with two standbys and mutual TLS, and the records workload on it with pgbench.

Each call is one prepared statement that also inserts its audit row, so it takes one round trip and one commit.
"""

import contextlib
import json
import math
import os
import pathlib
import secrets
import shutil
import signal

from clusters import RESTORED, Cluster, load_words, require, run

SETTINGS = {
    "synchronous_standby_names": "ANY 1 (n2, n3)",
    "synchronous_commit": "on",
    "shared_buffers": "1GB",
    "max_wal_size": "16GB",
    "checkpoint_timeout": "30min",
    "random_page_cost": 1.1,
    "jit": "off",
    "plan_cache_mode": "force_generic_plan",
    "ssl": "on",
    "ssl_min_protocol_version": "TLSv1.3",
    "unix_socket_directories": "",
    "wal_sender_timeout": 0,
    "wal_receiver_timeout": 0,
    "wal_keep_size": "1GB",
}  # the cluster gets paused
SCHEMA = """
    CREATE TABLE records (subject uuid, id int, version int, value text, PRIMARY KEY (subject, id)) WITH (fillfactor = 80);
    CREATE TABLE audit (time timestamptz DEFAULT now(), login text DEFAULT current_user,
                        address inet DEFAULT inet_client_addr(), end_user int, purpose text, operation text,
                        subject uuid, id int, request_id bigint);
    CREATE INDEX ON audit (subject);
    CREATE INDEX ON audit (end_user);
    CREATE INDEX ON audit USING brin (time);
    CREATE UNIQUE INDEX ON audit (request_id) WHERE request_id IS NOT NULL"""
VARIABLES = r"""\set subject random(0, :keys / :per_subject - 1)
\set id random(0, :per_subject - 1)
\set end_user random(1, :end_users)
\set request random(1, 9000000000000000000)
"""
SUBJECT = "md5(:subject)::uuid"
AUDIT = (
    "WITH entry AS (INSERT INTO audit (end_user, purpose, subject, operation, id, request_id) "
    f"VALUES (:end_user, 'direct-care', {SUBJECT}, %s)) "
)
# \gset fails unless there is exactly one row.
GET = AUDIT % "'get', :id, NULL" + f"SELECT version, value FROM records WHERE subject = {SUBJECT} AND id = :id \\gset\n"
LIST = AUDIT % "'list', NULL, NULL" + f"SELECT id, version, value FROM records WHERE subject = {SUBJECT} ORDER BY id"
PUT = (
    AUDIT % "'put', :id, :request"
    + f"UPDATE records SET value = :new, version = version + 1 WHERE subject = {SUBJECT} AND id = :id"
)
OWN_ID = "subject::text || id"
WITH_ID = """'{"id": "' || md5(%s)::uuid || '", "text": "' || substr(%s, 57)"""  # the value keeps its size
FIND = (
    f"WITH found AS (SELECT * FROM records WHERE uid = md5({SUBJECT}::text || :id)::uuid::text), "
    "entry AS (INSERT INTO audit (end_user, purpose, subject, operation, id) "
    "SELECT :end_user, 'direct-care', subject, 'find', id FROM found) SELECT * FROM found \\gset found_\n"
)
# A subject has few rows, so sorting those is cheaper than maintaining another index.
WITHIN = AUDIT % "'find', NULL, NULL" + f"SELECT * FROM records WHERE subject = {SUBJECT} ORDER BY uid DESC LIMIT 10"
# The scripts of each operation, and their weights.
SCRIPTS = {
    "get": {GET: 1},
    "list": {LIST: 1},
    "put": {PUT: 1},
    "mix": {GET: 9, PUT: 1},
    "update": {f"{GET}{PUT} AND version = :version": 1},
    "find": {FIND: 1},
    "within": {WITHIN: 1},
    "change": {PUT.replace(":new", WITH_ID % (":request", ":new")): 1},
}


def new_value(size):
    """The content does not matter, because PostgreSQL does not compress rows of this size."""
    return json.dumps({"text": secrets.token_hex(size)[: size - 12]})


class Postgres(Cluster):
    """Node 1 is the primary, and any other @voters are standbys. The constructor fails if the programs cannot run."""

    def __init__(self, *arguments, programs, voters):
        super().__init__(*arguments)
        self.voters = voters
        self.programs = programs or pathlib.Path(run("pg_config", "--bindir").strip())
        # The server does not run as root.
        self.wrapper = ["unshare", "--map-user=65534", "--map-group=65534"] if os.geteuid() == 0 else []
        self.version()
        self.scripts = dict(SCRIPTS)

    def version(self):
        return "PostgreSQL " + run(*self.wrapper, self.programs / "postgres", "--version").split()[2]

    def connection(self, name="bench", node=1):
        host, port = self.address(node).split(":")
        return (
            f"host={host} port={port} user=root dbname=postgres application_name={name} sslmode=verify-ca "
            f"sslrootcert={self.operator}/ca.crt sslcert={self.operator}/root.crt sslkey={self.operator}/root.key"
        )

    def sql(self, *statements, node=1):
        return run(
            self.programs / "psql",
            "-XAtq",
            "-vON_ERROR_STOP=1",
            *(f"-c{text}" for text in statements),
            self.connection(node=node),
        ).strip()

    def command(self, i):
        tls, (host, port) = self.dir / f"n{i}" / "tls", self.address(i).split(":")
        settings = {
            **SETTINGS,
            "listen_addresses": host,
            "port": port,
            "ssl_ca_file": tls / "ca.crt",
            "ssl_cert_file": tls / "node.crt",
            "ssl_key_file": tls / "node.key",
            "primary_conninfo": self.connection(f"n{i}"),
        }
        if len(self.voters) == 1:
            del settings["synchronous_standby_names"]
        return [
            *self.wrapper,
            self.programs / "postgres",
            "-D",
            self.data(i),
            *(f"--{name}={value}" for name, value in settings.items()),
        ]

    def create(self):
        super().create()
        run(*self.wrapper, self.programs / "initdb", "--username=root", "--locale=C", "--no-sync", self.data(1))
        (self.data(1) / "pg_hba.conf").write_text("hostssl all,replication root 127.0.0.0/8 cert\n")
        for i in self.voters[1:]:
            run("cp", "-a", self.data(1), self.data(i))
            (self.data(i) / "standby.signal").touch()

    def start(self):
        super().start()
        self.sql(SCHEMA)

    def wait_until_serving(self, nodes=None):
        query = "SELECT count(*) FROM pg_stat_replication WHERE sync_state = 'quorum' AND state = 'streaming'"
        self.retry(lambda: require(self.sql(query) == str(len(self.voters) - 1), "a standby is missing"), 0.2)

    def signal(self, number):
        super().signal(number)
        parents = ",".join(str(process.pid) for process in self.processes.values())
        for child in run("pgrep", "-P", parents, codes=(0, 1)).split() if parents else []:
            with contextlib.suppress(ProcessLookupError):
                os.kill(int(child), number)

    def kill_node(self, i):
        self.signal(signal.SIGCONT)
        process = self.processes.pop(i)
        process.send_signal(signal.SIGQUIT)  # it ends its children, and frees its shared memory
        process.wait()

    def audit_entries(self):
        return int(self.sql("SELECT count(*) FROM audit"))

    def writes(self):
        return int(self.sql("SELECT sum(version) FROM records"))

    def fill(self, shape):
        return self.sql(
            f"INSERT INTO records SELECT md5((i / {shape['per_subject']})::text)::uuid, i % {shape['per_subject']}, "
            f"0, '{new_value(shape['value_bytes'])}' FROM generate_series(0, {shape['keys'] - 1}) i",
            "VACUUM ANALYZE records",
        )

    def create_index(self):
        """Unlike an expression index, a generated column permits HOT updates."""
        self.scripts["put"] = {PUT.replace(":new", WITH_ID % (OWN_ID, ":new")): 1}
        self.sql(
            "UPDATE records SET value = " + WITH_ID % (OWN_ID, "value"),
            "ALTER TABLE records ADD uid text GENERATED ALWAYS AS (value::json ->> 'id') STORED UNIQUE",
            "VACUUM ANALYZE records",
        )

    def row_printer(self, **shape):
        """Returns the command that prints the load generator's records for `COPY records`."""
        return load_words("print", **shape)

    def index_field(self, field, is_unique=False):
        """Builds the index of a top-level @field without blocking writes, and waits for it."""
        self.sql(
            f"CREATE {'UNIQUE' * is_unique} INDEX CONCURRENTLY by_{field} ON records ((value::json ->> '{field}'))"
        )

    def back_up(self):
        shutil.rmtree(self.dir / "backups")
        run(
            self.programs / "pg_basebackup",
            "--checkpoint=fast",
            "--pgdata",
            self.dir / "backups",
            "--dbname",
            self.connection(),
        )

    def restorer(self):
        """Copies and verifies the backup. The server syncs the copy when it starts."""
        return [
            "sh",
            "-c",
            'cp -a --reflink=never "$1" "$2" && "$0" --quiet "$2"',
            self.programs / "pg_verifybackup",
            self.dir / "backups",
            self.data(RESTORED),
        ]

    def bench(self, op, clients, seconds, shape):
        """The rate is that of the @seconds before the first client ends, when the new server processes have warmed up."""
        words = [
            f"--define={name}={value}" for name, value in {**shape, "new": new_value(shape["value_bytes"])}.items()
        ]
        for i, (script, weight) in enumerate(self.scripts[op].items()):
            (self.dir / f"{i}.sql").write_text(VARIABLES + script + "\n")
            words.append(f"--file={self.dir}/{i}.sql@{weight}")
        writes = self.writes()
        run(
            self.programs / "pgbench",
            "--no-vacuum",
            "--protocol=prepared",
            f"--client={clients}",
            "--log",
            f"--time={math.ceil(seconds) + clients // 32}",
            *words,
            self.connection(),
            cwd=self.dir,
        )
        (log,) = self.dir.glob("pgbench_log.*")
        calls = [
            (fields[0], int(fields[4]) + int(fields[5]) / 1e6)
            for fields in map(str.split, log.read_text().splitlines())
        ]
        log.unlink()
        require(len(calls) > clients, "pgbench completed too few calls")
        end = min(dict(calls).values())
        seconds = min(seconds, end - calls[0][1]) or seconds
        return {
            "value": sum(end - seconds < at <= end for _, at in calls) / seconds,
            "calls": len(calls),
            "writes": self.writes() - writes,
        }
