# SPDX-License-Identifier: Apache-2.0
"""Checks that the copies of the layer cache share only what never changes."""

from pathlib import Path

import pytest

from test.release.layers import LAB, layer_cache

LAYER, INDEX, DATABASE = "containers/overlay/1/diff/file", "containers/overlay-layers/layers.json", "containers/libpod/bolt_state.db"
CHANGING = (INDEX, "containers/overlay-images/images.lock", "libraries")


@pytest.fixture
def original(tmp_path: Path) -> Path:
    for name in (LAYER, DATABASE, *CHANGING, "images.lock", "bin/python3"):
        (tmp_path / LAB / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / LAB / name).write_text("first")
    return tmp_path


def test_a_copy_shares_layers_and_tools_but_no_index_or_lock(original: Path) -> None:
    with layer_cache(original) as cache:
        cache.update()
        source, copy = original / LAB, cache.directory / LAB
        assert all((copy / name).samefile(source / name) for name in (LAYER, "bin/python3"))
        assert not any((copy / name).samefile(source / name) for name in CHANGING)
        assert not any((copy / name).exists() for name in (DATABASE, "images.lock"))
        (source / INDEX).write_text("second")
        cache.update()
        assert (copy / INDEX).read_text() == "second"
    assert not copy.exists()
    assert all((source / name).exists() for name in (LAYER, "bin/python3"))


def test_a_directory_is_reused_only_when_it_is_free(original: Path) -> None:
    with layer_cache(original) as first, layer_cache(original) as second:
        assert first.directory != second.directory
    with layer_cache(original) as third:
        assert third.directory == first.directory
