// SPDX-License-Identifier: Apache-2.0
// Renders the Mermaid diagrams. A diagram shrinks to fit the page while its text stays readable, and scrolls beyond that.
const SMALLEST_SCALE = 0.55;

mermaid.initialize({ startOnLoad: false, theme: "neutral", sequence: { diagramMarginX: 25, mirrorActors: false, wrap: true } });
await mermaid.run({ querySelector: ".diagram" });
for (const svg of document.querySelectorAll(".diagram > svg")) {
  svg.style.minWidth = `${svg.viewBox.baseVal.width * SMALLEST_SCALE}px`;
}
// The diagrams have changed the height of the page.
document.querySelector(":target")?.scrollIntoView();
