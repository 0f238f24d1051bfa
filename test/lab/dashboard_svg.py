# SPDX-License-Identifier: Apache-2.0
"""Draws a Grafana dashboard as a simple SVG from its JSON and Prometheus query results. Does no I/O, and supports only the Grafana features
that the chart's dashboard uses."""

import math
import textwrap
import time
from collections.abc import Callable
from html import escape
from typing import Any

type Point = tuple[float, float]  # time, value
type Series = dict[str, list[Point]]  # by legend name
type Labels = list[dict[str, str]]  # the rows of a table

COLUMN, ROW, GAP = 50, 30, 4
HEIGHT = 31  # in grid units: down to the first row of "Failover"
COLOURS = ("#3274d9", "#56a64b", "#e0752d", "#a352cc", "#c4162a", "#8f8f00", "#1f9c9c", "#7b7b7b")
GOOD, BAD, INK, PALE = "#2e7d32", "#c4162a", "#24292f", "#6e7781"


def amount(value: float, unit: str) -> str:
    if unit == "percentunit":
        return f"{value * 100:.3g}%"
    if unit == "s":
        return f"{value * 1000:.3g} ms" if abs(value) < 1 else f"{value:.3g} s"
    if unit == "bytes":
        return f"{value / 2**20:.3g} MiB"
    return f"{value:.3g}" + {"reqps": "/s", "pps": "/s", "wps": "/s", "suffix: days": " days"}.get(unit, "")


def text(x: float, y: float, content: str, size: int = 11, colour: str = INK, more: str = "") -> str:
    return f'<text x="{x:.0f}" y="{y:.0f}" font-size="{size}" fill="{colour}" {more}>{escape(content)}</text>'


def ticks(top: float) -> list[float]:
    """Returns three to six round axis values from 0 to at least `top`."""
    rough = top / 4 or 0.25
    power = 10 ** math.floor(math.log10(rough))
    step = next(s * power for s in (1, 2, 5, 10) if s * power >= rough * 0.999)
    return [i * step for i in range(math.ceil(top / step - 1e-9) + 1)] if top else [0, 1]


class PanelArea:
    """The position and size of a panel, in pixels."""

    def __init__(self, grid: dict[str, int]) -> None:
        self.x, self.y = grid["x"] * COLUMN + GAP, grid["y"] * ROW + GAP
        self.w, self.h = grid["w"] * COLUMN - 2 * GAP, grid["h"] * ROW - 2 * GAP


def lines(b: PanelArea, unit: str, series: Series, start: float, end: float) -> list[str]:
    out, left, bottom = [], b.x + 52, b.y + b.h - 38
    marks = ticks(max((v for points in series.values() for _, v in points), default=0))
    wide, high = b.x + b.w - 12 - left, bottom - b.y - 32

    def at(t: float, v: float) -> str:
        return f"{left + (t - start) / (end - start) * wide:.1f},{bottom - v / marks[-1] * high:.1f}"

    for v in marks:
        y = bottom - v / marks[-1] * high
        out.append(f'<path d="M{left} {y:.1f}h{wide:.0f}" stroke="#e4e7ea"/>')
        out.append(text(left - 6, y + 4, amount(v, unit), 10, PALE, 'text-anchor="end"'))
    minute = math.ceil(start / 60) * 60
    for t in range(minute, int(end) + 1, 60 * math.ceil((end - start) / 60 / (wide / 60))):
        out.append(text(left + (t - start) / (end - start) * wide, bottom + 13, time.strftime("%H:%M", time.gmtime(t)), 10, PALE,
                        'text-anchor="middle"'))
    x = b.x + 10.0
    for i, (name, points) in enumerate(series.items()):
        colour, step = COLOURS[i % len(COLOURS)], min((q[0] - p[0] for p, q in zip(points, points[1:])), default=0)
        path, last = "", -math.inf
        for t, v in points:  # a gap in the data breaks the line
            path += ("M" if t - last > 1.5 * step else "L") + at(t, v)
            last = t
        out.append(f'<path d="{path}" fill="none" stroke="{colour}" stroke-width="1.5"/>')
        need = 26 + 5.8 * len(name)
        if x + need < b.x + b.w:
            out.append(f'<rect x="{x:.0f}" y="{b.y + b.h - 15}" width="10" height="3" fill="{colour}"/>')
            out.append(text(x + 14, b.y + b.h - 10, name, 10))
        x += need
    return out


def number(b: PanelArea, panel: dict[str, Any], unit: str, series: Series) -> list[str]:
    value = next((points[-1][1] for points in series.values()), math.nan)
    steps = panel["fieldConfig"]["defaults"]["thresholds"]["steps"]
    colour = {"red": BAD}.get([s["color"] for s in steps if s["value"] is None or value >= s["value"]][-1], GOOD)
    return [text(b.x + b.w / 2, b.y + b.h / 2 + 28, amount(value, unit), 34,
                 INK if panel["options"]["colorMode"] == "none" else colour, 'text-anchor="middle"')]


def bars(b: PanelArea, unit: str, series: Series) -> list[str]:
    out, high = [], (b.h - 34) / max(len(series), 1)
    for i, (name, points) in enumerate(series.items()):
        y, value = b.y + 30 + i * high, points[-1][1]
        out.append(text(b.x + 12, y + 12, name))
        out.append(text(b.x + b.w - 12, y + 12, amount(value, unit), 11, INK, 'text-anchor="end"'))
        for share, colour in ((1, "#e4e7ea"), (min(value, 1), COLOURS[i % len(COLOURS)])):
            out.append(f'<rect x="{b.x + 12}" y="{y + 18:.0f}" width="{(b.w - 24) * share:.0f}" height="12" fill="{colour}"/>')
    return out


def table(b: PanelArea, panel: dict[str, Any], rows: Labels) -> list[str]:
    order = panel["transformations"][0]["options"]["indexByName"]
    names, max_rows = sorted(order, key=order.__getitem__), (b.h - 60) // 19
    out = []
    for i, row in enumerate([{n: n for n in names}, *sorted(rows, key=lambda r: [r[n] for n in names])[:max_rows]]):
        out += [text(b.x + 12 + j * (b.w - 24) / len(names), b.y + 44 + i * 19, row[n], 11, INK if i else PALE)
                for j, n in enumerate(names)]
    if len(rows) > max_rows:
        out.append(text(b.x + 12, b.y + b.h - 8, f"and {len(rows) - max_rows} more", 10, PALE))
    return out


def visible_panels(dashboard: dict[str, Any]) -> list[dict[str, Any]]:
    return [p for p in dashboard["panels"] if p["gridPos"]["y"] < HEIGHT]


def heading(panel: dict[str, Any]) -> list[str]:
    b = PanelArea(panel["gridPos"])
    return [text(b.x + 10, b.y + 18 + 15 * i, content, 12, INK, 'font-weight="bold"')
            for i, content in enumerate(textwrap.wrap(panel["title"], int(b.w / 7.6)))]


def draw(dashboard: dict[str, Any], query_series: Callable[[dict[str, Any]], Series], query_table: Callable[[dict[str, Any]], Labels],
         start: float, end: float) -> str:
    """Returns the SVG. query_series() and query_table() return the data for one target of a panel."""
    out = []
    for panel in visible_panels(dashboard):
        b = PanelArea(panel["gridPos"])
        if panel["type"] == "row":
            out.append(text(b.x + 2, b.y + 17, panel["title"], 14, INK, 'font-weight="bold"'))
            continue
        out.append(f'<rect x="{b.x}" y="{b.y}" width="{b.w}" height="{b.h}" rx="3" fill="#fff" stroke="#d0d7de"/>')
        out += heading(panel)
        unit = panel["fieldConfig"]["defaults"]["unit"]
        if panel["type"] == "table":
            out += table(b, panel, query_table(panel["targets"][0]))
            continue
        series = {**query_series(target) for target in panel["targets"]}
        if panel["type"] == "timeseries":
            out += lines(b, unit, series, start, end)
        else:
            out += number(b, panel, unit, series) if panel["type"] == "stat" else bars(b, unit, series)
    body = "\n".join(out)
    return (f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {24 * COLUMN} {HEIGHT * ROW}" '
            f'font-family="Helvetica, Arial, sans-serif">\n<rect width="100%" height="100%" fill="#f6f8fa"/>\n{body}\n</svg>\n')
