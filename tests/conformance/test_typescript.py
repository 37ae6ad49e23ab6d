# SPDX-License-Identifier: Apache-2.0
from conformance.scenarios import Scenarios


class TestTypeScript(Scenarios):
    language = "typescript"
