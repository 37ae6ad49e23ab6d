# SPDX-License-Identifier: Apache-2.0
from conformance.scenarios import Scenarios
from conformance.scenarios.tokens import Tokens


class TestDotnet(Scenarios, Tokens):
    language = "dotnet"
