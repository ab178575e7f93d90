// Draw the diagrams of a page, in the colours of the page. mermaid.min.js is loaded before.
"use strict";

const NO_WRAP = '%%{init: {"sequence": {"wrap": false}}}%%\n';

addEventListener("DOMContentLoaded", () => {
  const system = matchMedia("(prefers-color-scheme: dark)");
  const figures = [...document.querySelectorAll("pre.mermaid")];
  const sources = figures.map((figure) => figure.textContent);
  let drawn = null;

  const draw = async () => {
    const chosen = document.body.dataset.theme; // light, dark or auto
    const theme = chosen === "dark" || (chosen !== "light" && system.matches) ? "dark" : "neutral";
    if (theme === drawn) return;
    drawn = theme;
    const size = { useMaxWidth: false };
    mermaid.initialize({
      startOnLoad: false,
      theme,
      themeVariables: { fontSize: "14px", noteTextColor: "#fff" },
      // A title of two lines has room above the nodes.
      flowchart: { ...size, wrappingWidth: 300, subGraphTitleMargin: { top: 4, bottom: 24 } },
      // Narrow columns with wrapped labels, so that three of them fit a phone.
      sequence: { ...size, wrap: true, width: 110, actorMargin: 40, diagramMarginX: 4 },
    });
    figures.forEach((figure, n) => {
      // Mermaid would break a line inside an escaped character, such as #35; for #.
      figure.textContent = (/#\d+;/.test(sources[n]) ? NO_WRAP : "") + sources[n];
      delete figure.dataset.processed;
    });
    await mermaid.run({ nodes: figures });
    // A wide diagram shrinks while its text can be read, and then scrolls.
    for (const svg of document.querySelectorAll("pre.mermaid svg")) {
      const width = svg.viewBox.baseVal.width;
      Object.assign(svg.style, { maxWidth: "100%", minWidth: `${0.7 * width}px`, height: "auto" });
    }
  };

  new MutationObserver(draw).observe(document.body, { attributeFilter: ["data-theme"] });
  system.addEventListener("change", draw);
  draw();
});
