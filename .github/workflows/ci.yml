# Runs all tests and builds the image. It publishes nothing. release.yml calls it first.
name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  test:
    strategy:
      fail-fast: false
      matrix:
        command:
          - run --shard 1/3
          - run --shard 2/3
          - run --shard 3/3
          - release image chart
          - release machine
          - release kubelet
          - release browser identity guides
          - release languages frameworks paths plugin-servers functions ai tracing monitoring storage node-24.9 node-26
          - release upgrades postgres keys
          - release transparency redis config-files commands data-planes
          - release outages autoscaling zones
          - release memory
          - release load
          - release jobs consumers
          - release models mutation benchmarks
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    container:
      # The scripts install packages of Debian 12 as root.
      image: node:24-bookworm
      # The tests make namespaces and run containers, and their servers leave orphans for an init process to collect.
      # runc cannot set a CPU limit below the container's own control group, because that group has processes.
      options: --privileged --init --shm-size 1g --cgroupns host
      # buildah cannot put overlays on the overlay that is the root of a container.
      volumes: [/tmp]
    steps:
      - uses: actions/checkout@v5
        with:
          # Tests run released versions, which they take from the history.
          fetch-depth: 0
          persist-credentials: false
      - name: Let root use the checkout
        run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/setup-go@v6
        with:
          go-version: stable
          cache-dependency-path: test/clients/programs/deck/go.sum
      - if: startsWith(matrix.command, 'release')
        uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: .ci/${{ matrix.command }}

  image:
    strategy:
      fail-fast: false
      matrix:
        target: [full, slim]
        platform: [linux/amd64, linux/arm64]
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: docker/setup-qemu-action@v3
      - uses: docker/setup-buildx-action@v3
      - uses: docker/build-push-action@v6
        with:
          context: .
          target: ${{ matrix.target }}
          platforms: ${{ matrix.platform }}
          tags: troop
          load: true
          push: false
      - name: Start the program in the image
        run: docker run --rm --pull never --platform ${{ matrix.platform }} troop kong version
