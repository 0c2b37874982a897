// Converts the times of a page, which the server writes in UTC, to the browser's time zone.
"use strict";

const timeFormats = new Map();

// A time within a sentence: 2027-01-04 11:02 UTC, 2027-01-04T11:02:00Z or 4 January 2027 11:02 UTC.
const writtenTime = /\b(\d{4}-\d\d-\d\d|\d\d? [A-Z][a-z]+ \d{4})[T ](\d\d:\d\d)(:\d\d)?(?:Z| UTC)\b/g;

function formatTime(date, options) {
  const key = JSON.stringify(options);
  if (!timeFormats.has(key)) timeFormats.set(key, new Intl.DateTimeFormat(undefined, options));
  return timeFormats.get(key).format(date);
}

// shortTime omits today's date. Of a time in another year, it omits the clock unless that is asked for.
function shortTime(date, { clock, seconds }) {
  const now = new Date();
  const options = { hourCycle: "h23" };
  if (date.toDateString() !== now.toDateString()) Object.assign(options, { day: "numeric", month: "short" });
  if (date.getFullYear() !== now.getFullYear()) options.year = "numeric";
  if (clock || seconds || !options.year) Object.assign(options, { hour: "2-digit", minute: "2-digit" });
  if (seconds) options.second = "2-digit";
  return formatTime(date, options);
}

function localizeTimes(part) {
  for (const element of part.querySelectorAll("time")) {
    const date = new Date(element.dateTime);
    element.textContent = shortTime(date, { seconds: "seconds" in element.dataset });
    element.title = formatTime(date, { dateStyle: "medium", timeStyle: "long" });
  }
  const known = {}; // the rows of the grid repeat the same times
  const convert = (written, day, clock, seconds = "") => {
    const date = new Date(day.includes("-") ? `${day}T${clock}${seconds}Z` : `${day} ${clock}${seconds} UTC`);
    return isNaN(date) ? written : shortTime(date, { clock, seconds });
  };
  const localize = (node) => {
    const local = node.nodeValue.replace(writtenTime, (...match) => known[match[0]] ??= convert(...match));
    if (local !== node.nodeValue) node.nodeValue = local;
  };
  for (const element of part.querySelectorAll(":not(code, .copy)")) { // a command must stay as it is
    for (const node of element.childNodes) if (node.nodeType === Node.TEXT_NODE) localize(node);
    for (const name of ["title", "aria-label"]) if (element.hasAttribute(name)) localize(element.getAttributeNode(name));
  }
}

localizeTimes(document);
