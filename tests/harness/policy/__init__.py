# SPDX-License-Identifier: Apache-2.0
"""Lets a test describe a node with one dict. This module separates the policy from the node's own settings."""

import json

import yaml

KEYS = """access approval indexes audit auth erasure backup repair cluster.administrators cluster.sealers cluster.takeover_keys cluster.preferred_zones
cluster.zone_failure_tolerance cluster.consistency_check_interval encryption.master_key.max_age encryption.data_key
encryption.backup_secret client.max_request_bytes client.max_txn_ops client.share_percent storage.quota_bytes
storage.dictionaries storage.retention storage.history_retention storage.history_retention_revisions cluster.public_keys""".split()
LOCAL_TARGET_KEYS = """credentials_file credentials_command profile proxy ca_file upload_concurrency part_bytes
bytes_per_second connect_timeout stall_timeout max_attempts""".split()


def pop(config, name):
    """Removes the setting with this dotted name, and the sections that become empty. Returns its value, or None."""
    section, _, rest = name.partition(".")
    if not rest or not isinstance(config.get(section), dict):
        return None if rest else config.pop(section, None)
    value = pop(config[section], rest)
    if value is not None and not config[section]:
        del config[section]
    return value


def split(config):
    """Returns the node's own part of config, and the policy as {dotted name: value}. backup is one value."""
    own = json.loads(json.dumps(config, default=str))  # a deep copy, because the ports share one tls dict
    policy = {}
    for name in KEYS:
        value = pop(own, name)
        if isinstance(value, dict) and name not in ("backup", "access"):
            policy.update({f"{name}.{key}": inner for key, inner in value.items()})
        elif value is not None:
            policy[name] = value
    for target in policy.get("backup", {}).get("targets", []):
        if access := {key: target.pop(key) for key in LOCAL_TARGET_KEYS if key in target}:
            own.setdefault("backup", {"targets": []})["targets"].append({"name": target["name"], **access})
    return own, policy


def parse(text):
    """Reads a policy file. All values stay strings."""
    return yaml.load(text, yaml.BaseLoader)
