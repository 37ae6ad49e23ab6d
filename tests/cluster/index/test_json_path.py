# SPDX-License-Identifier: Apache-2.0
"""Compares the paths of indexes with jsonpath-rfc9535, an independent implementation of RFC 9535, on generated paths and records."""

import json
import random
import re
import struct
import subprocess

import pytest

from harness.cluster import BUILD
from harness.external import pypi

NAMES = ["a", "b", "_1", "é", "😀", "", "0", "*", "a b", "it's", 'q"', "\\", "\n", "a.b", "a-b"]
SCALARS = [None, True, False, 0, 1, 1.0, -1, 0.5, 100, "", "1", "a", "true", "it's", "é😀", "\0", "/\t"]
WILDCARD = ("wildcard",)


@pytest.fixture(scope="module")
def peer():
    return pypi.module("jsonpath_rfc9535", "jsonpath-rfc9535==1.0.1", "iregexp-check==0.1.4", "regex==2027.1.8")


def select(questions):
    """Returns our result to each [record, path, ...]: see select_values.c."""
    done = subprocess.run(
        [BUILD / "tests" / "harness" / "programs" / "select_values"],
        check=True,
        capture_output=True,
        text=True,
        input="".join(json.dumps(question) + "\n" for question in questions),
    )
    results = [json.loads(line) for line in done.stdout.splitlines()]
    assert len(results) == len(questions)
    return results


class Generator(random.Random):
    """Generates records, and paths that mostly select something in them. A path is a list of segments until `spell` writes it."""

    def name(self):
        return self.choice(NAMES[:2] if self.random() < 0.6 else NAMES)

    def value(self, depth):
        kind = self.randrange(4) if depth > 0 else 0
        if kind == 0:
            return self.choice(SCALARS)
        return [self.value(depth - 1) for _ in range(self.randrange(4))] if kind == 1 else self.record(depth)

    def record(self, depth=3):
        return {self.name(): self.value(depth - 1) for _ in range(self.randrange(1, 5))}

    def step(self, value):
        """Returns a name or an index, and the child that it selects, or None."""
        if isinstance(value, dict) and self.random() < 0.9:
            name = self.choice(list(value))
            return ("name", name), value[name]
        if isinstance(value, list) and self.random() < 0.9:
            index = self.randrange(-len(value) - 1, len(value) + 1)
            return ("index", index), value[index] if -len(value) <= index < len(value) else None
        return self.choice([("name", self.name()), ("index", self.randrange(-1, 2))]), None

    def segments(self, value):
        segments = []
        while not segments or (isinstance(value, (dict, list)) and self.random() < 0.9) or self.random() < 0.03:
            segment, value = self.step(value)
            kind = self.randrange(4)
            if kind == 0:
                operands, compared = [], value
                while isinstance(compared, (dict, list)) and len(operands) < 2:
                    operand, compared = self.step(compared)
                    operands.append(operand)
                is_literal = not isinstance(compared, (dict, list)) and self.random() < 0.8
                literal = compared if is_literal else self.choice(SCALARS)
                # In Python, True equals 1. The flag keeps such filters apart.
                segment = ("filter", operands, literal, isinstance(literal, bool))
            segments.append(WILDCARD if kind in (1, 2) else segment)
        return segments

    def blank(self):
        return self.choice(" \t\n\r") if self.random() < 0.1 else ""

    def string(self, text):
        quote = self.choice("'\"")

        def spell(character):
            if character in (quote, "\\") or (character == "/" and self.random() < 0.5):
                return "\\" + character
            if character in "\n\t":
                return json.dumps(character)[1:-1]
            if character < " " or self.random() < 0.1:
                digits = self.choice([str.lower, str.upper])(character.encode("utf-16-be").hex())
                return "".join("\\u" + digits[at : at + 4] for at in range(0, len(digits), 4))
            return character

        return quote + "".join(map(spell, text)) + quote

    def literal(self, value):
        if isinstance(value, str):
            return self.string(value)
        if value is None or isinstance(value, bool):
            return json.dumps(value)
        return self.choice([f"{value}", f"{value:.2f}", f"{value:.1e}", f"{value:.1E}"])

    def segment(self, segment, blank):
        if segment[0] == "name" and segment[1] in NAMES[:5] and self.random() < 0.7:
            return "." + segment[1]
        if segment == WILDCARD and self.random() < 0.5:
            return ".*"
        if segment[0] == "filter":
            operands = "".join(blank() + self.segment(operand, str) for operand in segment[1])
            inner = f"@{operands}{blank()}=={blank()}{self.literal(segment[2])}"
            inner = "?" + blank() + (f"({blank()}{inner}{blank()})" if self.random() < 0.3 else inner)
        else:
            inner = "*" if segment == WILDCARD else self.string(segment[1]) if segment[0] == "name" else segment[1]
        return f"[{blank()}{inner}{blank()}]"

    def spell(self, segments):
        return "$" + "".join(self.blank() + self.segment(segment, self.blank) for segment in segments)

    def mutate(self, path):
        at = self.randrange(len(path) + 1)
        return (
            path[:at]
            + self.choice(["", "", *"$@.[]()*?'\"\\=!<&|,:-+01eEu \n\x01\x7fé", "..", "00", "\\ud800"])
            + path[at + self.randrange(2) :]
        )


def encode(value):
    """Follows docs/formats/index-entries.md, for short strings and small numbers."""
    if isinstance(value, str):
        return b"\2" + bytes(byte + 1 for byte in value.encode()) + b"\0"
    (bits,) = struct.unpack(">Q", struct.pack(">d", value))
    return b"\1" + struct.pack(">QH", bits ^ (2**64 - 1) if value < 0 else bits | 2**63, 0x8000)


def indexable(peer, path, record):
    return [node for node in peer.find(path, record) if type(node.value) in (str, int, float)]


def assert_agrees(peer, record, path, result):
    # As text, true differs from 1.
    assert json.dumps(result["nodes"]) == json.dumps(peer.find(path, record).values()), (path, record)
    assert result["tuples"] == sorted({encode(node.value).hex() for node in indexable(peer, path, record)}), (
        path,
        record,
    )


def test_a_path_of_the_subset_selects_the_same_values(peer):
    generator = Generator(1)
    questions = [[record := generator.record(), generator.spell(generator.segments(record))] for _ in range(10000)]
    results = select(questions)
    for (record, path), result in zip(questions, results):
        assert result is not None, path
        assert_agrees(peer, record, path, result)
    assert sum("?" in path and bool(result["tuples"]) for (_, path), result in zip(questions, results)) > 1000


def test_no_accepted_path_is_invalid_or_means_something_else(peer):
    generator = Generator(2)
    questions = [
        [record := generator.record(), generator.mutate(generator.spell(generator.segments(record)))]
        for _ in range(30000)
    ]
    accepted = [(*question, result) for question, result in zip(questions, select(questions)) if result is not None]
    for record, path, result in accepted:
        # The peer raises an error for an invalid path. It also does for the number 0e5, which the RFC allows.
        assert_agrees(peer, record, re.sub(r"(==\s*0)(?=[eE])", r"\1.0", path), result)
    assert 3000 < len(accepted) < 27000


def test_two_fields_pair_values_below_the_same_nodes(peer):
    generator = Generator(3)
    questions, expected, paired = [], [], 0
    for _ in range(5000):
        record = generator.record()
        first, second = generator.segments(record), generator.segments(record)
        start = first[: generator.randrange(len(first) + 1)]
        if start and (nodes := peer.find(generator.spell(start), record)):
            second = start + generator.segments(generator.choice(nodes).value)
        shared = next((i for i, (a, b) in enumerate(zip(first, second)) if a != b), min(len(first), len(second)))
        paths = generator.spell(first), generator.spell(second)
        ones, others = (indexable(peer, path, record) for path in paths)
        tuples = set()
        for one in ones:
            partners = [encode(other.value) for other in others if other.location[:shared] == one.location[:shared]]
            paired += 0 < len(partners) < len(others)
            tuples.update((encode(one.value) + partner).hex() for partner in partners or [b"\0"])
        questions.append([record, *paths])
        expected.append(sorted(tuples))
    for question, tuples, result in zip(questions, expected, select(questions)):
        assert result["tuples"] == tuples, question
    assert paired > 100
