# SPDX-License-Identifier: Apache-2.0
"""client/dotnet. Programs use it as applications do, from its NuGet package. No build contacts a registry."""

import pathlib
import shutil

from conformance.languages import DRIVERS, Program, built, run
from harness.cluster import ROOT
from harness.external import dotnet

POSTGRES_DRIVER = None  # Npgsql would need nuget.org

LIBRARY = ROOT / "client" / "dotnet"
PROJECT = """<Project Sdk="Microsoft.NET.Sdk">
  <PropertyGroup>
    <OutputType>Exe</OutputType>
    <TargetFramework>net8.0</TargetFramework>
    <Nullable>enable</Nullable>
    <ImplicitUsings>enable</ImplicitUsings>
    <UseAppHost>false</UseAppHost>
  </PropertyGroup>
  <ItemGroup>
    <PackageReference Include="Strongroom.Client" Version="*" />
  </ItemGroup>
</Project>
"""


def _sdk(command, project, directory, source):
    """Builds into @directory/out, with packages only from the directory @source. Each build has its own cache of
    packages, because NuGet would never replace the library in it."""
    (directory / "global.json").write_text('{"sdk": {"version": "8.0.100", "rollForward": "latestFeature"}}')
    run(
        dotnet.program(),
        command,
        project,
        "--configuration",
        "Release",
        "--source",
        source,
        "--disable-build-servers",
        "--artifacts-path",
        directory / "artifacts",
        "--output",
        directory / "out",
        "-p:TreatWarningsAsErrors=true",
        "-p:RunAnalyzers=false",
        "-p:EnableSourceControlManagerQueries=false",
        "-p:EnableSourceLink=false",
        cwd=directory,
        env={
            **dotnet.ENVIRONMENT,
            "DOTNET_CLI_HOME": directory,
            "NUGET_PACKAGES": directory / ".packages",
            "DOTNET_TieredPGO": "0",
        },
    )


def package():
    """Returns the path of the result of `dotnet pack`."""
    directory = built(
        "dotnet-package", [LIBRARY, pathlib.Path(__file__)], lambda into: _sdk("pack", LIBRARY, into, into)
    )
    [path] = (directory / "out").glob("*.nupkg")
    return path


def application(name, sources):
    """Builds the C# files in the directory @sources into a Program."""
    library = package()

    def build(directory):
        shutil.copytree(sources, directory / "app")
        (directory / "app" / "app.csproj").write_text(PROJECT)
        _sdk("build", directory / "app", directory, library.parent)

    return Program(
        [dotnet.program(), built(f"dotnet-{name}", [library, sources], build) / "out" / "app.dll"], dotnet.ENVIRONMENT
    )


def driver():
    return application("driver", DRIVERS / "dotnet")
