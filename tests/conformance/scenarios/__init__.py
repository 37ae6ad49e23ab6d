# SPDX-License-Identifier: Apache-2.0
"""The tests that every library must pass."""

from conformance.scenarios.connecting import Connecting
from conformance.scenarios.failover import Failover
from conformance.scenarios.features import Features
from conformance.scenarios.identity import Identity
from conformance.scenarios.outcomes import Outcomes
from conformance.scenarios.pages import Pages
from conformance.scenarios.takeovers import Takeovers


class Scenarios(Features, Pages, Identity, Outcomes, Connecting, Failover, Takeovers):
    language = None  # the name of a module in conformance.languages
