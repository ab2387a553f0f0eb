// Conveniences alone: every page works without this script.
"use strict";

const all = (selector, within = document) => [...within.querySelectorAll(selector)];

// The server knows only UTC.
for (const time of all("time[data-local]")) {
  const shown = { time: { timeStyle: "short" }, both: { dateStyle: "medium", timeStyle: "short" } };
  time.title = time.textContent;
  time.textContent = new Date(time.dateTime).toLocaleString("en-GB", shown[time.dataset.local]);
}

for (const value of navigator.clipboard ? all("[data-copy]") : []) {
  const button = document.createElement("button");
  button.type = "button";
  button.className = "small";
  button.textContent = "Copy";
  button.addEventListener("click", async () => {
    await navigator.clipboard.writeText(value.textContent);
    button.textContent = "Copied";
  });
  value.after(" ", button);
}

// "Select all that match" stands for every row, and a row that is unticked ends that.
for (const box of all(".selection input[type=checkbox]")) {
  const rows = all("tbody input[type=checkbox]", box.form);
  box.form.addEventListener("change", ({ target }) => {
    if (target === box) {
      rows.forEach((row) => { row.checked = box.checked; });
    } else if (!target.checked) {
      box.checked = false;
    }
  });
}

// A double click sends a form once: the first answer may have a secret that is never shown again.
// After a while it can be sent again, since the user may have stopped the browser.
let sentAt = -Infinity;
window.addEventListener("pageshow", () => { sentAt = -Infinity; });
document.addEventListener("submit", (event) => {
  if (event.target.getAttribute("method") !== "post") {
    return;
  } else if (event.timeStamp - sentAt < 10 * 1000) {
    event.preventDefault();
  } else {
    sentAt = event.timeStamp;
  }
});

// Typing into the field of a choice selects that choice.
for (const choice of all(".choice:has(input[type=radio])")) {
  choice.addEventListener("input", () => {
    choice.querySelector("input[type=radio]").checked = true;
  });
}

for (const element of all("[data-with-script]")) {
  element.hidden = false;
}

// Only after "Refresh every minute".
for (const link of all("[data-refresh]")) {
  setInterval(() => {
    if (document.visibilityState === "visible") {
      window.location.replace(link.dataset.refresh);
    }
  }, 60 * 1000);
}
