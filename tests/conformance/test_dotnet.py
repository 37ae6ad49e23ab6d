# SPDX-License-Identifier: Apache-2.0
from conformance.scenarios import Scenarios


class TestDotnet(Scenarios):
    language = "dotnet"
