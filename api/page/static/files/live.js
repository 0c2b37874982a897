// Watches /v1/events, fetches the view again when it has changed, and says when this node no longer
// answers.
"use strict";

const minimumPause = 1000; // between two refreshes, in milliseconds
const maximumPause = 10000; // signatures, balances and lag change without an event
const staleAfter = 5000;
const answerTime = 2000; // how long a refresh may take before its node counts as silent

const view = () => find("#main").dataset;
const signedIn = "event" in view();
let stream, timer;
let connectedAt = 0; // all times are from this browser's clock
let refreshedAt = Date.now() - minimumPause;
let heardAt, currentAt; // the node's last answer, and its last contact with a leader
let failedAt = 0; // the first of the refreshes that failed in a row
let askedAt = 0; // the first refresh since the last one that succeeded
let refusal; // why the node refused the last refresh
let started = 0, finished = 0;
let requested = false;

function heard(ageMs) {
  heardAt = Date.now();
  currentAt = ageMs < 0 ? 0 : heardAt - ageMs;
  showAge();
}

async function refresh() {
  clearTimeout(timer);
  timer = undefined;
  refreshedAt = Date.now();
  askedAt ||= refreshedAt;
  const number = ++started;
  const address = location.href;
  const page = await load(address, { "X-Keysteward-Refresh": "1" }).catch(() => null);
  const next = page?.querySelector("#main");
  if (next) askedAt = 0;
  if (number < finished || address !== location.href) return;
  finished = number;
  failedAt = next ? 0 : failedAt || Date.now();
  refusal = page?.querySelector(".dialog [role=alert]")?.textContent;
  if (!next) return showAge();
  if (signedIn !== "event" in next.dataset || view().views !== next.dataset.views) return location.reload();
  const electing = view().leader && !next.dataset.leader && next.dataset.age >= 0 && next.dataset.age < staleAfter;
  if (electing && !requested) return refreshSoon();
  render(next, requested);
  requested = false;
  if (Date.now() - heardAt > staleAfter / 2) heard(Number(view().age)); // a heartbeat is more exact
  showAge();
}

function refreshSoon() {
  timer ??= setTimeout(refresh, refreshedAt + minimumPause - Date.now());
}

function show(address) {
  history.replaceState(null, "", address);
  requested = true;
  refresh();
}

function connect() {
  stream?.close();
  connectedAt = Date.now();
  if (!signedIn || document.hidden) return; // over HTTP/1.1, all tabs share six connections
  stream = new EventSource("/v1/events?" + new URLSearchParams({ after: view().event }));
  stream.addEventListener("change", ({ data }) => {
    if (view().follows.includes(JSON.parse(data).area)) refreshSoon();
  });
  stream.addEventListener("heartbeat", ({ data }) => {
    const beat = JSON.parse(data);
    connectedAt = Date.now();
    heard(beat.ageMs);
    const otherLeader = beat.leader && beat.leader !== view().leader;
    if (failedAt || otherLeader || beat.attention !== Number(view().attention)) refreshSoon();
  });
  stream.addEventListener("reset", refreshSoon);
  stream.addEventListener("end", () => {
    stream.close();
    refresh();
  });
}

function duration(ms) {
  const seconds = Math.round(ms / 1000);
  if (seconds < 120) return `${seconds} s`;
  return seconds < 7200 ? `${Math.round(seconds / 60)} min` : `${Math.round(seconds / 3600)} h`;
}

function showAge() {
  const limit = signedIn ? staleAfter : staleAfter + maximumPause;
  const age = Date.now() - Math.min(currentAt, failedAt || Infinity);
  const stale = age > limit;
  const old = currentAt ? `${duration(age)} old` : "Age unknown";
  Object.assign(find("#live"), { className: stale ? "s warn" : "s", textContent: stale || !signedIn ? old : "Live" });
  for (const link of document.querySelectorAll("[data-dialog]")) link.ariaDisabled = stale ? "true" : null;

  // Old data alone proves nothing about the node: the tab may have slept. The node must also have
  // left a request unanswered.
  const unanswered = failedAt || (askedAt && Date.now() - askedAt > answerTime);
  showSilence(Boolean(unanswered) && Date.now() - Math.min(heardAt, failedAt || Infinity) > limit);
  const shownAsStale = view().age < 0 || view().age > staleAfter;
  if (stale !== shownAsStale && !askedAt && !document.hidden) refreshSoon();
}

// showSilence replaces the headline and dims the view, because nothing in it is known to be true
// any more.
function showSilence(silent) {
  const banner = find("#silent");
  banner.hidden = !silent;
  document.body.classList.toggle("silent", silent);
  const headline = refusal ? "This page is out of date" : "This node does not answer";
  const shown = banner.querySelector("h1");
  if (!silent || shown?.textContent !== headline) shown?.remove();
  if (silent && !shown?.isConnected) {
    banner.prepend(Object.assign(document.createElement("h1"), { textContent: headline }));
    find("#announce").textContent = headline;
  }
  if (!silent && shown) find("#announce").textContent = "";
  banner.querySelector("p").textContent = refusal ?? "The cluster may still work, but the data below is outdated. The page keeps trying to reconnect.";
  for (const link of banner.querySelectorAll("a")) link.search = location.search;
  showTitle();
}

setInterval(() => {
  // A hidden tab only keeps the count in its title current.
  if (Date.now() - refreshedAt > maximumPause * (document.hidden ? 6 : 1)) refresh();
  if (document.hidden) return;
  if (Date.now() - connectedAt > staleAfter) connect();
  showAge();
}, 1000);

document.addEventListener("visibilitychange", async () => {
  if (!document.hidden) await refresh();
  connect();
});

let typing;
document.addEventListener("input", ({ target: { form } }) => {
  if (form?.id !== "filters") return;
  clearTimeout(typing);
  typing = setTimeout(() => show("?" + new URLSearchParams([...new FormData(form)].filter(([, value]) => value))), 100);
});

document.addEventListener("click", (event) => {
  const control = event.target.closest("a.open, #reveal");
  if (!control || event.ctrlKey || event.metaKey) return;
  event.preventDefault();
  show(control.href ?? location.href);
});

// A reload must not repeat the message after an action.
const ownAddress = new URL(location);
ownAddress.searchParams.delete("done");
history.replaceState(null, "", ownAddress);

heard(Number(view().age));
connect();
