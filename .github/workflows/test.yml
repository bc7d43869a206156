name: Test

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 3 * * 1"

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  # Lint and all tests, with real containers. `./run` installs Debian's packages, so it runs in a Debian container.
  # Once a week, it also tests the newest dependency versions, which are those that users get.
  all:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        command:
          - test
          - slow tests site other-systems minimal wheels
          - slow newest-python
          - slow browser
          - slow clusters
          - slow machines
          - newest
        exclude:
          - command: ${{ github.event_name != 'schedule' && 'newest' || '' }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
          fetch-depth: 0 # a test runs the last release
      - run: sudo modprobe br_netfilter
      # It installs Helm, actionlint, Python and Node.js, which Debian lacks or has in older versions.
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: ${{ runner.temp }}/bin/micromamba
          init-shell: none
      # With CI set, a test fails if its program is missing. The wheels for the newest Python need Debian 13's glibc.
      - run: >-
          docker run --rm --init --privileged --cgroupns=private --env CI
          --volume "$RUNNER_TEMP/bin/micromamba:/usr/local/bin/micromamba:ro"
          --volume /lib/modules:/lib/modules:ro --volume /tmp --volume /var/lib/kajitori
          --volume "$PWD:/kajitori" --workdir /kajitori
          debian:${{ matrix.command == 'slow newest-python' && 13 || 12 }}
          sh -ec 'micromamba create -qy -p /opt/tools -c conda-forge "python=$(cat .python-version)" nodejs=26;
          PATH=$PATH:/opt/tools/bin ./run ${{ matrix.command }}'

  # The fast tests, on every Python that `requires-python` allows.
  python:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    strategy:
      fail-fast: false
      matrix:
        python: ["3.14", "3.15"]
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-python@v6
        with:
          python-version: ${{ matrix.python }}
      - uses: actions/setup-node@v5
        with:
          node-version: 26
      - run: pip install --no-deps --require-hashes -r requirements/tested.txt
      - run: pip install --no-deps --no-build-isolation .
      - run: pytest -n auto -m "not e2e and not slow"

  action:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: ./.github/actions/kind
        with:
          cluster_name: test
      - run: kubectl wait --for=condition=Ready node/test-control-plane
      - run: kind delete cluster --name test
