# SPDX-License-Identifier: Apache-2.0
"""The tests that every library must pass."""

from conformance.scenarios.failover import Failover
from conformance.scenarios.features import Features
from conformance.scenarios.identity import Identity
from conformance.scenarios.outcomes import Outcomes
from conformance.scenarios.pages import Pages


class Scenarios(Features, Pages, Identity, Outcomes, Failover):
    language = None  # the name of a module in conformance.languages
