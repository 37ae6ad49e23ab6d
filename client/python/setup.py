# SPDX-License-Identifier: Apache-2.0
"""Builds libstrongroom from this repository, and links it into the extension module, so that a wheel contains it.

STRONGROOM_STATIC_LIBRARY names a libstrongroom.a of the same commit to use instead.
"""

import os
import pathlib
import shutil
import subprocess
import sysconfig
import tempfile

from setuptools import Extension, setup
from setuptools.command.build_ext import build_ext
from setuptools.command.sdist import sdist

HERE = pathlib.Path(__file__).resolve().parent
COPY = "libstrongroom"  # in a source distribution: the parts of the repository that the library needs
ROOT = HERE / COPY if (HERE / COPY).exists() else HERE.parents[1]
HAS_STABLE_ABI = not sysconfig.get_config_var("Py_GIL_DISABLED")


class SourceWithLibrary(sdist):
    def make_release_tree(self, base_dir, files):
        super().make_release_tree(base_dir, [*(name for name in files if not os.path.isabs(name)), "native/native.h"])
        for folder in ("base", "proto", "client/lib"):
            shutil.copytree(ROOT / folder, pathlib.Path(base_dir, COPY, folder))
        for name in ("CMakeLists.txt", "LICENSE"):
            shutil.copy(ROOT / name, pathlib.Path(base_dir, COPY))
        shutil.copy(ROOT / "LICENSE", base_dir)


class BuildWithLibrary(build_ext):
    def build_library(self):
        build = pathlib.Path(self.build_temp, "libstrongroom").resolve()
        subprocess.run(["cmake", "-S", ROOT, "-B", build, "-DSTRONGROOM_CLIENT_ONLY=ON"], check=True)
        subprocess.run(
            ["cmake", "--build", build, "--target", "strongroom_static", "-j", str(os.cpu_count())], check=True
        )
        return str(build / "client" / "lib" / "libstrongroom.a")

    def build_extension(self, ext):
        ext.extra_objects = [os.environ.get("STRONGROOM_STATIC_LIBRARY") or self.build_library()]
        super().build_extension(ext)


extension = Extension(
    "strongroom._native",
    sorted(f"native/{path.name}" for path in HERE.glob("native/*.c")),
    py_limited_api=HAS_STABLE_ABI,
    define_macros=[("Py_LIMITED_API", "0x030B0000")] if HAS_STABLE_ABI else [],
    include_dirs=[str(ROOT / "client" / "lib")],
    libraries=["nghttp2", "ssl", "crypto", "protobuf-c"],
    extra_compile_args=["-fvisibility=hidden"],
    extra_link_args=["-Wl,--exclude-libs,ALL"],
)
with tempfile.TemporaryDirectory() as scratch:  # the source tree stays clean, and nothing stale is reused
    setup(
        cmdclass={"build_ext": BuildWithLibrary, "sdist": SourceWithLibrary},
        ext_modules=[extension],
        options={
            "build": {"build_base": scratch},
            "egg_info": {"egg_base": scratch},
            "bdist_wheel": {"py_limited_api": "cp311"} if HAS_STABLE_ABI else {},
        },
    )
