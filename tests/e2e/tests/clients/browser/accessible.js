// What keeps people out and is not known to axe-core: a list of complaints about a page.
const complaints = [];
const complain = (what, element) =>
  complaints.push(`${what}: ${element.outerHTML.slice(0, 160)}`);
const all = (selector) => [...document.querySelectorAll(selector)];

if (all("h1").length !== 1) complaints.push(`${all("h1").length} headings of the first level`);
const ids = all("[id]").map((element) => element.id);
for (const id of ids.filter((id, at) => ids.indexOf(id) !== at)) complaints.push(`two are ${id}`);
for (const table of all("table")) {
  if (!table.caption) complain("a table without a caption", table);
}

// A page scrolls down, not sideways, and so do its parts. Nothing is cut off.
const { scrollWidth, clientWidth } = document.documentElement;
const shown = all("body *").filter((one) => one.checkVisibility() && one.clientWidth > 1);
if (scrollWidth > clientWidth) {
  const isOutside = (node) => {
    const range = document.createRange();
    range.selectNode(node);
    return range.getBoundingClientRect().right > clientWidth;
  };
  const texts = (one) => [...one.childNodes].filter((node) => node.nodeType === Node.TEXT_NODE);
  const outside = all("body *:not(.unseen)").filter((one) =>
    one.getBoundingClientRect().right > clientWidth || texts(one).some(isOutside));
  complain(`${scrollWidth} wide in a window of ${clientWidth}`, outside.at(-1) ?? document.body);
}
for (const element of shown.filter((one) => !one.matches("input, select, textarea, svg"))) {
  const isClipped = getComputedStyle(element).overflowX !== "visible";
  if (isClipped && element.scrollWidth > element.clientWidth) complain("cut off", element);
}
return complaints;
