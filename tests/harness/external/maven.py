# SPDX-License-Identifier: Apache-2.0
"""Installs a Java program and its dependencies from Maven Central into the cache."""

from harness.external.cache import cached, download

# Maven resolves dependencies only for a project.
PROJECT = """<project>
  <modelVersion>4.0.0</modelVersion>
  <groupId>strongroom</groupId><artifactId>download</artifactId><version>0</version>
  <dependencies>
    <dependency><groupId>{}</groupId><artifactId>{}</artifactId><version>{}</version></dependency>
  </dependencies>
</project>
"""


def install(group, artifact, version):
    """Returns the class path. Skips the test without Maven or the registry."""

    def fill(directory):
        (directory / "pom.xml").write_text(PROJECT.format(group, artifact, version))
        download(artifact, "mvn", "-B", "-q", "dependency:copy-dependencies", "-DoutputDirectory=.", cwd=directory)

    return cached(f"maven-{artifact}-{version}", fill) / "*"
