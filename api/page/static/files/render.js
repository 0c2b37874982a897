// Merges a new version of the view into the document, without moving what a person reads.
"use strict";

const title = document.title;

function isBeingRead(table) {
  const selection = getSelection();
  return table.matches(":hover, :focus-within") || table.getBoundingClientRect().top < 0 ||
    (!selection.isCollapsed && table.contains(selection.anchorNode));
}

// headingsOf maps the ID of each row to that of the heading above it.
function headingsOf(table) {
  let heading;
  return new Map([...table.tBodies].map((row) => [row.id, heading = row.querySelector(".group") ? row.id : heading]));
}

// keepRows gives the next table the rows and order of the shown one. It returns the label of the
// button that shows the rest, or nothing.
function keepRows(shown, next) {
  const order = (table) => [...table.tBodies].map((row) => row.id).join();
  if (order(shown) === order(next)) return "";
  // A row that stayed below its former heading would be read as something that it no longer is.
  const headings = headingsOf(next);
  if ([...headingsOf(shown)].some(([id, heading]) => headings.has(id) && headings.get(id) !== heading)) return "";
  const added = new Map([...next.tBodies].map((row) => [row.id, row]));
  for (const row of added.values()) row.remove();
  for (const row of shown.tBodies) {
    const kept = added.get(row.id) ?? row.cloneNode(true);
    if (!added.delete(row.id) && shown.id !== "events") kept.className = "unlisted";
    next.append(kept);
  }
  return added.size ? `Show ${added.size} new` : "Update the list";
}

// render shows the next view; requested is true if the person asked for it.
function render(next, requested) {
  localizeTimes(next);
  const shown = find("[data-rows]");
  const table = next.querySelector("[data-rows]");
  const comparable = !requested && shown && table && shown.tHead.textContent === table.tHead.textContent;
  const reading = comparable && isBeingRead(shown);
  const top = reading && shown.getBoundingClientRect().top;
  const label = reading ? keepRows(shown, table) : "";
  Object.assign(find("#reveal"), { textContent: label, hidden: !label });

  const state = (row) => row && [...row.querySelectorAll(".s, .state, .now")].map((part) => part.textContent).join();
  const changed = comparable ? [...table.tBodies].filter((row) => state(row) !== state(document.getElementById(row.id))) : [];
  Idiomorph.morph(find("#main"), next, {
    callbacks: {
      beforeNodeMorphed(old, fresh) {
        if (old.dataset?.chart) {
          old.dataset.series = fresh.dataset.series;
          old.ariaLabel = fresh.ariaLabel;
        }
        return !old.matches?.("[data-chart], input, select:focus, .done") && !old.isEqualNode(fresh);
      },
      beforeAttributeUpdated: (name) => name !== "open",
    },
  });
  if (reading) scrollBy(0, shown.getBoundingClientRect().top - top); // the attention list can change its height
  if (!matchMedia("(prefers-reduced-motion: reduce)").matches) {
    for (const { id } of changed) document.getElementById(id).animate({ background: ["#4678eb22", "transparent"] }, 3000);
  }
  document.dispatchEvent(new Event("rendered"));
}

function showTitle() {
  const count = Number(find("#main").dataset.attention);
  const outage = find(".outage h1")?.textContent;
  const next = outage ? `${outage} · ${title}` : count ? `(${count}) ${title}` : title;
  if (document.title !== next) document.title = next;
}

document.addEventListener("rendered", () => {
  showTitle();
  const count = Number(find("#main").dataset.attention);
  const badge = find("#attention");
  if ((parseInt(badge.textContent) || 0) === count) return; // screen readers announce every change
  const words = Object.assign(document.createElement("span"), { className: "sr", textContent: count ? " to check" : "Nothing to check" });
  badge.replaceChildren(count || "", words);
});

document.dispatchEvent(new Event("rendered"));
