# SPDX-License-Identifier: Apache-2.0
"""Measures the loading of whole patients, each in one audited transaction, with an index of dates.

The resources are the load generator's. PostgreSQL gets the same kind through `COPY`.
"""

import concurrent.futures
import time

from clusters import require, run
from postgres import Postgres

RESOURCES, VALUE_BYTES = 250, 1000
PATIENTS_PER_S = 50  # converts --seconds to a number of patients


def copy_patients(cluster, clients, shape):
    """Returns the seconds that @clients instances of psql take."""
    rows = run(*cluster.row_printer(**shape)).splitlines(keepends=True)
    transactions = [
        f"BEGIN; INSERT INTO audit (operation, subject) VALUES ('load', '{rows[at].split()[0]}');\n"
        f"COPY records FROM STDIN;\n{''.join(rows[at : at + RESOURCES])}\\.\nCOMMIT;\n"
        for at in range(0, len(rows), RESOURCES)
    ]
    scripts = [cluster.dir / f"patients-{i}.sql" for i in range(clients)]
    for i, script in enumerate(scripts):
        script.write_text("".join(transactions[i::clients]))
    started = time.monotonic()
    with concurrent.futures.ThreadPoolExecutor(clients) as pool:
        list(pool.map(lambda script: cluster.sql(rf"\include '{script}'"), scripts))
    return time.monotonic() - started


def patients(cluster, options, clients):
    if not cluster.filled:
        cluster.index_field("date")
    count, first = max(int(PATIENTS_PER_S * options.seconds), clients), cluster.filled.get("records", 0)
    shape = {"first_key": first, "keys": count * RESOURCES, "per_subject": RESOURCES, "value_bytes": VALUE_BYTES}
    total = cluster.filled["records"] = first + shape["keys"]
    if isinstance(cluster, Postgres):
        seconds = copy_patients(cluster, clients, shape)
        require(cluster.sql("SELECT count(*) FROM records") == str(total), "rows are missing")
        return {"value": count / seconds}
    nodes, cpu_s = cluster.leader_first(), cluster.cpu_s()
    seconds = cluster.load("fill", nodes, clients=clients, per_call=RESOURCES, end_users=1000, **shape)["seconds"]
    cpu_s = cluster.cpu_s() - cpu_s
    require(cluster.index_field("date")["records"] == total, "a record was not indexed")
    return {"value": count / seconds, "cpu_us": cpu_s * 1e6 / count}
