# SPDX-License-Identifier: Apache-2.0
"""Changes the configuration of running nodes."""

import json

from harness.cluster import nested
from harness.command import cli_json


def configure(node, settings):
    """Writes the node's usual configuration with overrides such as {"client.tls.crl": value}."""
    config = json.loads(json.dumps(node.config(), default=str))  # a deep copy, because the ports share one tls dict
    node.write_config(nested(settings, config))


def reload(node, settings, **options):
    """Reloads the node with these settings, and applies those of the policy. Returns the node's result from
    `strongroom cluster reload`."""
    configure(node, settings)
    [result] = cli_json(node.cluster, "cluster", "reload", "--endpoints-only", nodes=[node], **options)
    return result
