# Runs one part of tests/run for ci.yml, as root on Debian 12.
#
# tests/run installs its own Debian packages, but skips a test whose toolchain is missing. So this workflow installs
# the toolchains, restores the caches, runs the part, and keeps its logs if it fails.
name: Part

on:
  workflow_call:
    inputs:
      part:
        description: The argument of tests/run --only
        type: string
        required: true

permissions:
  contents: read

jobs:
  run:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    container:
      image: debian:12
      # Without privileges, the tests that need mounts, loop devices, or network namespaces are skipped.
      # Without an init process, a killed node whose parent has exited remains as a zombie.
      options: --privileged --init --shm-size 6g
      volumes:
        - /var/tmp # the nodes need a real file system, not an overlay
    env:
      PART: ${{ inputs.part }}
      XDG_CACHE_HOME: /var/cache/ci
      CCACHE_DIR: /var/cache/ci/ccache
      CCACHE_MAXSIZE: 300M # all parts share the repository's quota
      NEEDS_TOOLCHAINS: ${{ !contains(fromJSON('["tidy", "unit", "models", "simulation", "fuzz", "power-cut"]'), inputs.part) }}
    steps:
      # Without Git, the checkout is an archive that has no history.
      - name: Install the tools of the next steps
        run: |
          apt-get update
          apt-get install -y --no-install-recommends ca-certificates ccache curl git zstd
          git config --system --add safe.directory "$GITHUB_WORKSPACE"

      - uses: actions/checkout@v5
        with:
          # upgrade and lifetime build an earlier release, and tidy compares with an earlier commit.
          fetch-depth: ${{ (inputs.part == 'upgrade' || inputs.part == 'lifetime' || inputs.part == 'tidy') && '0' || '1' }}
          persist-credentials: false

      - uses: actions/setup-java@v5
        if: env.NEEDS_TOOLCHAINS == 'true'
        with:
          distribution: temurin
          java-version: 25

      # Debian's Maven is older than client/java requires.
      - name: Install Maven
        if: env.NEEDS_TOOLCHAINS == 'true'
        env:
          VERSION: 3.10.3
          SHA512: 7d3df2acfb4fd2a6e0e2bd19509e336484cc7c205e6c26bdba4cf5656a6513ee64d97e8de0350eb484b8e905c9b4b0058b9a14086293fed788599b593a3c16ff
        run: |
          curl -fsS --retry 3 -o /tmp/maven.tar.gz \
            "https://repo.maven.apache.org/maven2/org/apache/maven/apache-maven/$VERSION/apache-maven-$VERSION-bin.tar.gz"
          echo "$SHA512  /tmp/maven.tar.gz" | sha512sum --check
          tar -xzf /tmp/maven.tar.gz -C /opt
          echo "/opt/apache-maven-$VERSION/bin" >>"$GITHUB_PATH"

      - uses: actions/setup-go@v6
        if: env.NEEDS_TOOLCHAINS == 'true'
        with:
          go-version: "1.27"
          cache: false

      - uses: actions/setup-node@v5
        if: env.NEEDS_TOOLCHAINS == 'true'
        with:
          node-version: 26

      # The tests install .NET and several servers from conda-forge.
      - uses: mamba-org/setup-micromamba@v2
        if: env.NEEDS_TOOLCHAINS == 'true'
        with:
          micromamba-version: 2.9.0-0
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none

      - name: Cache compiled objects
        uses: actions/cache@v4
        with:
          path: ${{ env.CCACHE_DIR }}
          key: ccache-${{ inputs.part }}-${{ github.sha }}
          restore-keys: ccache-${{ inputs.part }}-

      # The versions are pinned in the tests that use them. Each version has its own entry, so an older cache is valid.
      - name: Cache third-party programs
        uses: actions/cache@v4
        if: env.NEEDS_TOOLCHAINS == 'true'
        with:
          path: ${{ env.XDG_CACHE_HOME }}/strongroom-tests
          key: programs-${{ inputs.part }}-${{ hashFiles('tests/**/*.py', 'tests/lint/*', 'tests/**/package-lock.json', 'tests/**/requirements.txt') }}
          restore-keys: programs-${{ inputs.part }}-

      # The sanitizers of Debian 12 crash with the host's default of 32 bits.
      - name: Reduce address randomization
        run: echo 28 >/proc/sys/vm/mmap_rnd_bits

      - name: Run the part
        run: tests/run --only "$PART"
        env:
          GOTOOLCHAIN: auto # setup-go forbids the download of a toolchain that a module requires

      - uses: actions/upload-artifact@v4
        if: failure() || cancelled()
        with:
          name: test-logs-${{ inputs.part }}-${{ github.run_attempt }}
          path: build/test-logs
          retention-days: 14
