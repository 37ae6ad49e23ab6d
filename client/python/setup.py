# SPDX-License-Identifier: Apache-2.0
"""Builds libstrongroom from this repository, and links it into the extension module, so that a wheel contains it.

STRONGROOM_STATIC_LIBRARY names a libstrongroom.a of the same commit to use instead.
"""

import os
import pathlib
import subprocess
import tempfile

from setuptools import Extension, setup
from setuptools.command.build_ext import build_ext

ROOT = pathlib.Path(__file__).resolve().parents[2]


class BuildWithLibrary(build_ext):
    def build_library(self):
        build = pathlib.Path(self.build_temp, "libstrongroom").resolve()
        subprocess.run(["cmake", "-S", ROOT, "-B", build, "-DSTRONGROOM_CLIENT_ONLY=ON"], check=True)
        subprocess.run(["cmake", "--build", build, "--target", "strongroom_static", "-j", str(os.cpu_count())],
                       check=True)
        return str(build / "client" / "lib" / "libstrongroom.a")

    def build_extension(self, ext):
        ext.extra_objects = [os.environ.get("STRONGROOM_STATIC_LIBRARY") or self.build_library()]
        super().build_extension(ext)


extension = Extension(
    "strongroom._native", ["native/module.c", "native/call.c", "native/result.c"],
    include_dirs=[str(ROOT / "client" / "lib")], libraries=["nghttp2", "ssl", "crypto", "protobuf-c"],
    extra_compile_args=["-fvisibility=hidden"], extra_link_args=["-Wl,--exclude-libs,ALL"])
with tempfile.TemporaryDirectory() as scratch:  # the source tree stays clean, and nothing stale is reused
    setup(cmdclass={"build_ext": BuildWithLibrary}, ext_modules=[extension],
          options={"build": {"build_base": scratch}, "egg_info": {"egg_base": scratch}})
