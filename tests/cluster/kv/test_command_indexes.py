# SPDX-License-Identifier: Apache-2.0
"""Tests `strongroom index` and `strongroom find`."""

import json


def test_an_index_is_built_listed_used_and_dropped(one_node, tmp_path):
    def run(line, code=0, **options):
        done = one_node.strongroom(*line.split(), check=False, **options)
        assert done.returncode == code, done.stderr
        return done.stdout + done.stderr

    node = one_node.nodes[0]
    node.grace_period_ms, node.administrators = None, ["root", "app"]
    node.write_config()
    one_node.pki.client("root")
    one_node.start()
    values = {**{f"p/{i}": f'{{"n":{i}}}' for i in range(3000)}, "p/text": "not JSON", "p/alias": '{"n":7}'}
    (tmp_path / "records").write_text("".join(json.dumps({"key": key, "value": values[key]}) + "\n" for key in values))
    run(f"import {tmp_path}/records")
    create = "index create n --keys p/* --field $.n --unique"
    assert "p/alias has the same value as p/7" in run(create, 1) and "p/alias" in run("index list")
    run("del p/alias")
    assert run("index drop n") == "n: dropped\n"
    assert "index list" in run("find n 7", 1)
    assert run(create) == run(create) == "n: ready, 3000 records, 1 skipped\n"
    assert json.loads(run("index list --json")) == {
        "name": "n",
        "keys": "p/*",
        "fields": [{"paths": ["$.n"], "type": "plain"}],
        "unique": True,
        "state": "ready",
        "records": 3000,
        "skipped": 1,
    }

    (tmp_path / "value").write_text("7\n")
    assert run("find n 7") == run(f"find n --file {tmp_path}/value") == 'p/7\t{"n":7}\n'
    assert run("find n --all --keys-only --limit 1500").split() == list(values)[:1500]
    assert run("find n --from 19 --to 101 --prefix p/1 --descending --keys-only").split() == ["p/100", "p/19"]
    run("find n 3000", 3)
    assert "more values and bounds" in run("find n 7 --to 8", 2)
    run("find n 7 --all", 2)
    run("find n", 2)  # as with an unset variable in a script

    pending = json.loads(run("index drop n --json"))["pending_id"]
    assert json.loads(run("pending list --json"))["index"] == "n"
    run(f"pending confirm {pending}", client="root")
    run("find n 7", 1)
