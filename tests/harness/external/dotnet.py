# SPDX-License-Identifier: Apache-2.0
"""Provides the .NET 8 SDK: the user's, or else one from conda-forge."""

import functools
import os
import re
import subprocess

from harness.external import conda
from harness.runner.environment import user_program

PACKAGE = "dotnet=8.0.408"
ENVIRONMENT = {
    "DOTNET_CLI_TELEMETRY_OPTOUT": "1",
    "DOTNET_CLI_WORKLOAD_UPDATE_NOTIFY_DISABLE": "1",
    "DOTNET_NOLOGO": "1",
    "DOTNET_GENERATE_ASPNET_CERTIFICATE": "false",
    "DOTNET_ADD_GLOBAL_TOOLS_TO_PATH": "false",
    "DOTNET_SYSTEM_GLOBALIZATION_INVARIANT": "1",  # needs no ICU
    "DOTNET_EnableDiagnostics": "0",  # a killed process would leave its sockets in /tmp
    "DOTNET_LTTNG": "0",
}


@functools.cache
def program():
    """Returns the path of dotnet, or skips the test. A later SDK alone will not do: it would download the parts of .NET 8."""
    if (path := user_program("dotnet")) is not None:
        listed = subprocess.run(
            [path, "--list-sdks"], capture_output=True, text=True, check=False, env={**os.environ, **ENVIRONMENT}
        )
        if re.search(r"(?m)^8\.", listed.stdout):
            return path
    return pinned()


def pinned():
    """Returns the path of the dotnet of PACKAGE, or skips the test."""
    return conda.install(PACKAGE, "dotnet").parents[1] / "lib" / "dotnet" / "dotnet"  # the package puts nothing in bin
