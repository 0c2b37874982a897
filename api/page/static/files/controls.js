// Appearance, keyboard, copy buttons and dialogs. Runs before the first paint.
"use strict";

const root = document.documentElement;
const find = (selector) => document.querySelector(selector);

root.classList.add("js");
try {
  root.dataset.theme = localStorage.getItem("theme") ?? "";
} catch { /* storage is disabled */ }

document.addEventListener("DOMContentLoaded", () => {
  const current = find("nav [aria-current]");
  if (current) current.parentElement.scrollLeft = current.offsetLeft - innerWidth / 2;
  if (find("#theme")) find("#theme").value = root.dataset.theme ?? "";
  if (find(".sign") && !find("[role=alert]") && location.search) resumeSession();
});

document.addEventListener("input", ({ target }) => {
  const expected = target.dataset.expects;
  if (expected) target.setCustomValidity(target.value.trim() === expected ? "" : `Type ${expected}`);
  if (target.id !== "theme") return;
  root.dataset.theme = target.value;
  document.dispatchEvent(new Event("rendered"));
  try {
    localStorage.setItem("theme", target.value);
  } catch { /* storage is disabled */ }
});

document.addEventListener("keydown", (event) => {
  if (event.key === "/" && find("#q") && !event.target.closest("input, select, dialog")) {
    event.preventDefault();
    find("#q").focus();
  }
  if (event.key === "Escape") find(".menu")?.removeAttribute("open");
});

document.addEventListener("click", (event) => {
  if (!event.target.closest(".menu")) find(".menu")?.removeAttribute("open");
  const control = event.target.closest("a, button");
  if (!control || event.ctrlKey || event.metaKey) return;
  // The second half of a double click can land on a dialog or page that the first half has opened.
  if (event.detail > 1 && control.matches("[data-dialog], .dialog .ends *")) return event.preventDefault();
  if (control.matches(".copy, [data-copy]")) copy(control);
  if (control.matches("dialog [data-close]")) {
    event.preventDefault();
    find("dialog").close();
  }
  if (control.matches("[data-dialog]")) {
    event.preventDefault();
    if (control.ariaDisabled !== "true") openDialog(control.href);
  }
});

// A form that changes something is sent once. The browser would show only the answer to the second
// request, which finds the change already made.
let sentForm;
document.addEventListener("submit", (event) => {
  if (event.target === sentForm) event.preventDefault();
  if (event.target.method === "post") sentForm = event.target;
});
addEventListener("pageshow", () => { sentForm = undefined; });
window.navigation?.addEventListener("navigateerror", () => { sentForm = undefined; }); // loading was stopped

// After a link from another site the browser omits the cookie, although there can be a session.
async function resumeSession() {
  const response = await fetch("/ui/overview", { method: "HEAD", headers: { Accept: "text/html" } });
  if (response.ok && new URL(response.url).pathname !== "/sign-in") location.replace(find(".sign").dataset.next);
}

async function copy(button) {
  const value = button.dataset.copy || button.title || button.textContent;
  try {
    await navigator.clipboard.writeText(value);
  } catch {
    prompt("The browser denied access to the clipboard. Copy this:", value);
    return;
  }
  button.classList.add("done");
  find("#announce").textContent = "Copied";
  setTimeout(() => {
    button.classList.remove("done");
    find("#announce").textContent = "";
  }, 1200);
}

// load fetches a document. The server redirects only if the session has ended.
async function load(address, headers) {
  const response = await fetch(address, { headers: { Accept: "text/html", ...headers }, signal: AbortSignal.timeout(10000) });
  if (response.redirected) location.assign("/sign-in?" + new URLSearchParams({ error: "ended", next: location.pathname + location.search }));
  return new DOMParser().parseFromString(await response.text(), "text/html");
}

// openDialog shows the form of a page over the view.
async function openDialog(address) {
  const form = await load(address).then((page) => page.querySelector(".dialog"), () => null);
  if (!form) return location.assign(address);
  localizeTimes(form);
  find("dialog").replaceChildren(form);
  find("dialog").showModal();
}
