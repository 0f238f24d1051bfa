# SPDX-License-Identifier: Apache-2.0
"""Builds and tests with the oldest and the newest compilers and libraries, and with the Python that test/deps downloads. No warning is
allowed. glibc, cJSON, uthash and check are always this machine's."""

import os
import re
import shutil
import subprocess
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from test import stages
from test.lab.lab import tools_dir
from test.lint.files import ROOT, rel, sources
from test.make.test_makefile import VERSION, copies_a_struct_intact, make, output

# Ubuntu 24.04 builds these options into its gcc.
UBUNTU_DEFAULTS = "-D_FORTIFY_SOURCE=3 -fstack-protector-strong -fstack-clash-protection -Wformat -Wformat-security"
# conda-forge builds libcurl only with OpenSSL 3. Its symbols have versions, so both libraries can be loaded.
TWO_OPENSSLS = re.compile(r".* may conflict with lib(ssl|crypto)\.so\.4\n")


def compiler(name: str) -> str:
    """Returns the command line with which a compiler from conda-forge uses this machine's C library."""
    tree = tools_dir() / name
    assert tree.exists(), f"{tree} is missing: run `test/deps --compilers`"
    return output("test/tools/compiler-command", tree).strip()


def system(name: str) -> Path:
    return tools_dir() / Path(name).parent / "system"


def write_pkg_config(tree: Path, directory: Path) -> Path:
    """Keeps the version and the names of the libraries. The paths are placeholders, and the other lines are for static linking."""
    directory.mkdir(parents=True, exist_ok=True)
    for path in tree.glob("lib/pkgconfig/*.pc"):
        lines = re.findall(r"(?m)^(?:Name|Description|Version|Requires|Libs):.*\n", path.read_text())
        (directory / path.name).write_text(re.sub(r"-L\S+|-Wl\S+", "", "".join(lines)))
    return directory


def make_with(name: str, directory: Path, *args: str, **env: str) -> subprocess.CompletedProcess[str]:
    """Runs make with a compiler and the libraries of the same age."""
    tree, msgpack = system(name), "msgpack" if name.startswith("oldest") else "msgpack-c"
    return make("-s", "-k", f"-j{os.cpu_count()}", f"CC={compiler(name)}", f"BUILD={directory}", f"BIN={directory}", f"O={directory}/obj",
                "WERROR=1", "LEAN=", f"MSGPACK={msgpack}", f"CFLAGS=-g0 -isystem {tree}/include",
                f"LDFLAGS=-L{tree}/lib -Wl,-rpath,{tree}/lib", *args, PKG_CONFIG_PATH=str(write_pkg_config(tree, directory / "pc")), **env)


def build(name: str, factory: pytest.TempPathFactory, *targets: str) -> Path:
    """Returns the build directory, which the tests of one compiler share. In a target, {} stands for it."""
    directory = factory.getbasetemp() / name
    r = make_with(name, directory, *(target.format(directory) for target in targets))
    errors = TWO_OPENSSLS.sub("", r.stderr)
    assert r.returncode == 0 and not errors, errors
    return directory


@pytest.mark.parametrize("name", ["oldest/gcc", "newest/gcc", "newest/clang"])
def test_all_files_build_without_warnings(name: str, tmp_path_factory: pytest.TempPathFactory) -> None:
    built = build(name, tmp_path_factory, "all", *("{}/obj/" + rel(p.with_suffix(".o")) for p in sources(".c")))
    assert VERSION in output(built / "kubectl-metallb", "version")
    for program in ("controller", "speaker"):
        r = subprocess.run([built / program, "--help"], capture_output=True, text=True)
        assert "--health-probe-port" in r.stdout + r.stderr
        assert "_chk" in output("nm", "--undefined-only", built / program).replace("__stack_chk", ""), "_FORTIFY_SOURCE is off"
    linked = re.findall(rf"{system(name)}/lib/lib(curl|ssl|uv|pcap|pcre2)", output("ldd", built / "speaker"))
    assert len(set(linked)) == 5, linked


@pytest.mark.parametrize("name", ["oldest/gcc", "newest/gcc"])
def test_the_unit_tests_and_the_fuzz_corpora_pass(name: str, tmp_path_factory: pytest.TempPathFactory) -> None:
    names = [path.name for path in stages.unit_programs("release", "gcc", ())]
    built = build(name, tmp_path_factory, "fuzzers", *("{}/unit/" + test for test in names))
    with ThreadPoolExecutor(os.cpu_count()) as pool:
        results = [*rows for rows in pool.map(stages.run_unit, (built / "unit" / test for test in names))]
    failed = [r.name for r in results if r.outcome != stages.PASS]
    assert results and not failed, "\n".join(failed)
    r = make_with(name, built, "replay")
    assert r.returncode == 0, r.stdout + r.stderr


def test_the_demo_runs_with_the_oldest_versions(tmp_path_factory: pytest.TempPathFactory) -> None:
    """The Pods run as another user, who cannot read the cache, so the programs are linked against a copy of the libraries."""
    built, tree = build("oldest/gcc", tmp_path_factory, "all"), system("oldest/gcc")
    with tempfile.TemporaryDirectory() as libraries:
        os.chmod(libraries, 0o755)
        for path in tree.glob("lib/*.so*"):
            shutil.copy(path, libraries, follow_symlinks=False)
        r = make_with("oldest/gcc", built, "demo", f"BIN={built}/demo", f"LDFLAGS=-L{libraries} -Wl,-rpath,{libraries}",
                      LAB_BUILD=f"{built}/demo", LAB_ETCD=f"{tree}/bin/etcd")
    assert r.returncode == 0 and "Both connections survived" in r.stdout, r.stdout[-3000:] + r.stderr[-3000:]


def run_in_new_venv(tree: str, directory: Path, *commands: list[str]) -> None:
    """Runs the Python of the virtual environment with each list of arguments."""
    output(tools_dir() / tree / "bin/python3", "-m", "venv", directory)
    for arguments in commands:
        r = subprocess.run([directory / "bin/python3", *arguments], cwd=ROOT, capture_output=True, text=True)
        assert r.returncode == 0, r.stdout[-3000:] + r.stderr[-3000:]


def test_the_downloaded_python_installs_the_pinned_packages_and_loads_all_tests(tmp_path: Path) -> None:
    run_in_new_venv("newest/python", tmp_path, ["-m", "pip", "install", "-r", "test/requirements.txt"],
                    ["-m", "pytest", "-q", "--collect-only", "test"], ["-m", "pytest", "-q", "test/make/test_awk.py"],
                    ["-m", "test.lint", "complexity", "nested_conditionals", "python", "python_types"])


def test_the_oldest_python_downloads_a_package(tmp_path: Path) -> None:
    run_in_new_venv("oldest/system", tmp_path / "venv", ["-m", "pip", "install", "-c", "test/requirements.txt", "py-rattler"],
                    ["test/tools/conda-fetch", "libexpat=2.8.5", str(tmp_path / "unpacked")])
    assert (tmp_path / "unpacked/lib/libexpat.so.1").exists()


@pytest.mark.parametrize("variant", ["asan", "tsan"])
def test_the_sanitized_tests_compile_with_the_defaults_of_ubuntu(variant: str, tmp_path: Path) -> None:
    objects = [f"{tmp_path}/obj/{variant}/{rel(p.with_suffix('.o'))}" for p in sources(".c")]
    r = make("-s", "-k", f"-j{os.cpu_count()}", f"CC={compiler('oldest/gcc')} {UBUNTU_DEFAULTS}", f"VARIANT={variant}", f"BUILD={tmp_path}",
             "WERROR=1", "CFLAGS=-g0", *objects)
    assert r.returncode == 0 and r.stderr == "", r.stderr


@pytest.mark.parametrize("name", ["oldest/gcc", "newest/gcc"])
def test_the_asan_build_copies_a_struct_intact(name: str, tmp_path: Path) -> None:
    assert copies_a_struct_intact(compiler(name), tmp_path)


@pytest.mark.parametrize("variant", ["asan", "tsan"])
def test_the_downloaded_gcc_works_with_the_sanitizers_of_this_machine(variant: str, tmp_path: Path) -> None:
    r = make("-s", f"-j{os.cpu_count()}", f"CC={compiler('newest/gcc')}", f"VARIANT={variant}", f"BUILD={tmp_path}", "unit", "T=check_base")
    assert r.returncode == 0, r.stdout[-3000:] + r.stderr[-3000:]
