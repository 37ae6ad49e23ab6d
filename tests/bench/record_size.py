# SPDX-License-Identifier: Apache-2.0
"""Measures the bytes of a FHIR record, with its key and its part of the audit log, on a node and in a full backup.

The records are the clinical FHIR R4 resources of Synthea's patients, which Maven fetches and Java runs once. A third of
the patients train the dictionary, and only the others are loaded, with `strongroom import`.
"""

import json
import random
import re
import shutil
import statistics
import time

from clusters import ROOT, require, run

SYNTHEA = ROOT / "build" / "synthea"
POM = """<project><modelVersion>4.0.0</modelVersion><groupId>bench</groupId><artifactId>bench</artifactId><version>1</version>
<dependencies><dependency><groupId>org.mitre.synthea</groupId><artifactId>synthea</artifactId><version>3.2.0</version>
</dependency></dependencies></project>"""
NOT_CLINICAL = {"Claim", "ExplanationOfBenefit", "Provenance"}
RECORDS = 50_000


def resources():
    """Returns (patient, key, value) for each resource, sorted."""
    if not (SYNTHEA / "fhir").exists():
        shutil.rmtree(SYNTHEA, ignore_errors=True)
        SYNTHEA.mkdir()
        (SYNTHEA / "pom.xml").write_text(POM)
        run("mvn", "-B", "-q", "dependency:build-classpath", "-Dmdep.outputFile=classpath", cwd=SYNTHEA)
        run(
            "java",
            "-cp",
            (SYNTHEA / "classpath").read_text(),
            "App",
            *"-s 1 -cs 1 -r 20240101 -e 20240101 -p 60".split(),
            "--exporter.fhir.bulk_data=true",
            "--exporter.baseDirectory=out",
            cwd=SYNTHEA,
        )
        (SYNTHEA / "out" / "fhir").rename(SYNTHEA / "fhir")
    return sorted(
        (patient[1], f"person/{patient[1]}/{path.stem}/{json.loads(line)['id']}", line)
        for path in (SYNTHEA / "fhir").iterdir()
        if path.stem not in NOT_CLINICAL
        for line in path.read_text().splitlines()
        if (patient := re.search(r'"Patient/([-\w]+)"', line))
    )


def add_dictionary(cluster, samples):
    """Does nothing for a build without dictionaries."""
    if "dictionary" not in run(cluster.tool, "--help"):
        return
    (cluster.dir / "samples").write_text("\n".join(samples))
    run(cluster.tool, "dictionary", "train", "--lines", cluster.dir / "samples", "--file", cluster.dir / "fhir.dict")
    cluster.call("dictionary", "add", "fhir", cluster.dir / "fhir.dict")
    rule = "\nstorage:\n  dictionaries: [{keys: person/*/, name: fhir, version: 1}]\n"
    (cluster.dir / "policy").write_text(cluster.call("policy", "show").replace("\nstorage:\n", rule))
    cluster.call("policy", "apply", cluster.dir / "policy")


def load(cluster, options):
    """Returns the size of each value that it has loaded."""
    everything = resources()
    training = set(sorted({patient for patient, _, _ in everything})[::3])
    add_dictionary(cluster, [value for patient, _, value in everything if patient in training])
    others = sorted({key: value for patient, key, value in everything if patient not in training}.items())
    records = dict(random.Random(1).sample(others, min(int(RECORDS * options.scale), len(others))))
    (cluster.dir / "records").write_text(
        "".join(json.dumps({"key": key, "value": value}) + "\n" for key, value in records.items())
    )
    cluster.call("import", cluster.dir / "records")
    exported = map(json.loads, cluster.call("export").splitlines())
    require(
        {one["key"]: one["value"] for one in exported if "type" not in one} == records,
        "the records differ from their source",
    )
    time.sleep(options.settle)
    cluster.back_up()  # this also waits for a flush
    return [len(value.encode()) for value in records.values()]


def record_bytes(cluster, options, place):
    if "sizes" not in cluster.filled:
        cluster.filled["sizes"] = load(cluster, options)
    sizes = cluster.filled["sizes"]
    archives = (cluster.dir / "backups").rglob("*.sra")
    total = cluster.database_bytes() if place == "node" else max(path.stat().st_size for path in archives)
    return {
        "value": total / len(sizes),
        "note": f"{len(sizes):,} values: median {statistics.median(sizes):,.0f} B, mean {statistics.mean(sizes):,.0f} B",
    }
