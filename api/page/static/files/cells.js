// Shows the text of a cell of the grid below its row, after a tap or with the arrow keys, because
// phones and keyboards have no tooltips.
"use strict";

let chosen; // the row's name and the cell's epoch, which outlast an update of the view

const epochOf = (cell) => cell.title.split(", ")[0];
const visibleCells = (row) => [...row.querySelectorAll(".cells i")].filter((cell) => cell.offsetWidth);

function showChosenCell() {
  find(".cells .chosen")?.classList.remove("chosen");
  find("[data-reading]")?.removeAttribute("data-reading");
  const row = [...document.querySelectorAll(".lane[data-row]")].find((lane) => lane.dataset.row === chosen?.row);
  const cell = row && visibleCells(row).find((cell) => epochOf(cell) === chosen.epoch);
  if (!cell) return;
  cell.classList.add("chosen");
  row.dataset.reading = cell.title;
}

function chooseCell(cell) {
  chosen = cell && { row: cell.closest(".lane").dataset.row, epoch: epochOf(cell) };
  showChosenCell();
  if (cell) find("#announce").textContent = cell.title;
}

document.addEventListener("click", ({ target, clientX }) => {
  if (!target.closest(".cells")) return;
  const cells = visibleCells(target.closest(".lane"));
  const cell = cells.find((cell) => cell.getBoundingClientRect().right >= clientX); // a finger also hits gaps
  chooseCell(cell?.matches(".chosen") ? undefined : cell);
});

document.addEventListener("keydown", (event) => {
  if (event.key === "Escape") return chooseCell(undefined);
  if (!event.target.matches(".cells") || event.altKey || event.ctrlKey || event.metaKey) return;
  const cells = visibleCells(event.target.closest(".lane"));
  const last = cells.length - 1;
  const at = cells.findIndex((cell) => cell.matches(".chosen"));
  const step = (by) => (at < 0 ? last : Math.min(Math.max(at + by, 0), last));
  const next = { ArrowLeft: step(-1), ArrowRight: step(1), Enter: step(0), Home: 0, End: last }[event.key];
  if (next === undefined) return;
  event.preventDefault();
  chooseCell(cells[next]);
});

document.addEventListener("rendered", showChosenCell);
