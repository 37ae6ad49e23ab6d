# SPDX-License-Identifier: Apache-2.0
# The development container, for systems on which deploy/dependencies cannot install the packages. It has those of
# deploy/quickstart and a plain tests/run. Other parts of the tests install theirs with sudo.
FROM docker.io/library/debian:trixie

COPY deploy /tmp/deploy
RUN /tmp/deploy/dependencies --tests && apt-get install -y --no-install-recommends sudo && rm -r /tmp/deploy
RUN useradd --create-home --shell /bin/bash developer && \
    echo 'developer ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/developer
ENV LANG=C.UTF-8
USER developer
