# SPDX-License-Identifier: Apache-2.0
"""Changes the configuration of nodes that run."""

import json
import os

import pytest

from harness.cluster import nested, to_yaml
from harness.command import cli_json

SOAK = bool(os.environ.get("STRONGROOM_SOAK"))
soak_only = pytest.mark.skipif(not SOAK, reason="STRONGROOM_SOAK runs it")


def configure(node, settings):
    """Write its usual configuration, with {"client.tls.crl": value} put in."""
    config = json.loads(json.dumps(node.config(), default=str))  # no two ports share a section
    node.config_path.write_text(to_yaml(nested(settings, config)) + "\n")


def reload(node, settings, **options):
    """What `strongroom cluster reload` says of this node, with these settings."""
    configure(node, settings)
    [result] = cli_json(node.cluster, "cluster", "reload", "--endpoints-only", nodes=[node], **options)
    return result
