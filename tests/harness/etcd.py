# SPDX-License-Identifier: Apache-2.0
"""Runs a real single-member etcd."""

import subprocess

import grpc
from etcd3.etcdrpc import rpc_pb2, rpc_pb2_grpc

from harness.cluster import ATTEMPT_TIMEOUT_S, WAIT_TIMEOUT_S, free_port, wait_for


class Etcd:
    """Starts etcd immediately, and stops it when the `with` block exits."""

    def __init__(self, directory, *arguments, program="etcd", also_at=None):
        self.port = free_port()
        client, peer = (f"http://127.0.0.1:{port}" for port in (self.port, free_port()))
        with open(f"{directory}.log", "ab") as log:
            self.process = subprocess.Popen(
                [
                    program,
                    "--name",
                    "e1",
                    "--data-dir",
                    directory,
                    "--listen-client-urls",
                    f"{client},{also_at}" if also_at else client,
                    "--advertise-client-urls",
                    client,
                    "--listen-peer-urls",
                    peer,
                    "--initial-advertise-peer-urls",
                    peer,
                    "--initial-cluster",
                    f"e1={peer}",
                    "--log-level",
                    "error",
                    *arguments,
                ],
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
            )
        self.channel = grpc.insecure_channel(
            f"127.0.0.1:{self.port}",
            options=[("grpc.max_receive_message_length", -1), ("grpc.initial_reconnect_backoff_ms", 50)],
        )
        wait_for(self.serves, "etcd to serve")

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.channel.close()
        self.process.terminate()
        self.process.wait(timeout=WAIT_TIMEOUT_S)

    def serves(self):
        try:
            rpc_pb2_grpc.KVStub(self.channel).Range(rpc_pb2.RangeRequest(key=b"k"), timeout=ATTEMPT_TIMEOUT_S)
            return True
        except grpc.RpcError as error:
            return "user name is empty" in error.details()

    def etcdctl(self, *arguments):
        return etcdctl("--endpoints", f"http://127.0.0.1:{self.port}", *arguments)


def etcdctl(*arguments):
    """Runs etcdctl without TLS options, for a plaintext server or an offline command."""
    result = subprocess.run(
        ["etcdctl", f"--dial-timeout={WAIT_TIMEOUT_S}s", f"--command-timeout={WAIT_TIMEOUT_S}s", *arguments],
        capture_output=True,
        text=True,
        check=False,
        timeout=2 * WAIT_TIMEOUT_S,
    )
    assert result.returncode == 0, f"etcdctl {arguments}: {result.stderr}"
    return result.stdout
