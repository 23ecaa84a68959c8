// Keeps the page's region up to date. Every page also works without this script.
"use strict";

const SILENCE = 15000; // without an event for this long, the page counts as outdated
const root = document.documentElement;

// formatTimes shows times in the browser's time zone.
function formatTimes(scope) {
  const sameDay = new Intl.DateTimeFormat(root.lang, { timeStyle: "short" });
  const sameYear = new Intl.DateTimeFormat(root.lang, { month: "short", day: "numeric", hour: "numeric", minute: "2-digit" });
  const otherYear = new Intl.DateTimeFormat(root.lang, { dateStyle: "medium", timeStyle: "short" });
  const now = new Date();
  for (const element of scope.querySelectorAll("time[datetime]")) {
    const time = new Date(element.dateTime);
    const otherDay = time.getFullYear() === now.getFullYear() ? sameYear : otherYear;
    element.textContent = (time.toDateString() === now.toDateString() ? sameDay : otherDay).format(time);
  }
}

// patch makes a node's children equal to another's. It keeps the nodes that exist, and with them focus, selection and open details.
function patch(current, next) {
  const wanted = [...next.childNodes];
  wanted.forEach((node, i) => {
    const old = current.childNodes[i];
    if (!old) return void current.append(node);
    if (old.isEqualNode(node)) return;
    // A link or form that now means something else is replaced, so that a click or a key cannot trigger the wrong action.
    const differs = old.nodeName === "FORM" || (old.nodeName === "A" && old.getAttribute("href") !== node.getAttribute?.("href"));
    if (old.nodeName !== node.nodeName || old.nodeType !== Node.ELEMENT_NODE || differs) return void old.replaceWith(node);
    for (const name of old.getAttributeNames()) if (!node.hasAttribute(name) && name !== "open") old.removeAttribute(name);
    for (const name of node.getAttributeNames()) if (name !== "open") old.setAttribute(name, node.getAttribute(name));
    patch(old, node);
  });
  while (current.childNodes.length > wanted.length) current.lastChild.remove();
}

function show(region, html) {
  const next = document.createElement("template");
  next.innerHTML = html;
  formatTimes(next.content);
  patch(region, next.content);
}

function follow(region) {
  const banner = document.getElementById("offline");
  let source = null;
  let heard = Date.now();
  let opened = 0;
  let edited = document.querySelector("form [role=alert]") !== null; // a refused form shows the earlier input
  let ended = false;
  addEventListener("input", () => (edited = true));

  function setOffline(offline) {
    if (offline && banner.hidden) {
      banner.querySelector("time").dateTime = new Date(heard).toISOString();
      formatTimes(banner);
    }
    banner.hidden = !offline;
    root.classList.toggle("offline", offline);
  }

  function alive() {
    heard = Date.now();
    setOffline(false);
  }

  function connect() {
    source?.close();
    source = null;
    if (document.hidden || ended) return; // browsers open only six HTTP/1.1 connections to a host
    opened = Date.now();
    source = new EventSource(region.dataset.live);
    source.addEventListener("tick", alive);
    source.addEventListener("region", (event) => {
      show(region, JSON.parse(event.data));
      alive();
    });
    source.addEventListener("logout", () => {
      source.close();
      if (!edited) return void location.reload(); // the login then returns to this page
      ended = true; // the form keeps its values, and sending it leads through the login back to them
      document.getElementById("ended").hidden = false;
      root.classList.add("offline");
    });
  }

  function check() {
    if (ended) return;
    if (Date.now() - heard > SILENCE) setOffline(true);
    const silent = Date.now() - Math.max(heard, opened);
    if (source && (silent > SILENCE || (source.readyState === EventSource.CLOSED && silent > 3000))) connect();
  }

  document.addEventListener("visibilitychange", () => {
    check();
    connect();
  });
  addEventListener("pagehide", () => source?.close());
  addEventListener("pageshow", (event) => event.persisted && connect());
  setInterval(check, 1000);
  connect();

  // A form marked data-preview redraws the region as its fields change.
  for (const form of document.querySelectorAll("form[data-preview]")) {
    form.addEventListener("change", () => {
      const query = new URLSearchParams(new FormData(form));
      history.replaceState(null, "", "?" + query);
      query.set("page", form.dataset.preview);
      region.dataset.live = "live?" + query;
      connect();
    });
  }
}

// logIn submits the token in the link's fragment, and removes it from the browser's history.
function logIn(form) {
  if (location.hash.length < 2) return;
  form.elements.link.value = location.hash.slice(1);
  history.replaceState(null, "", location.pathname + location.search);
  form.submit();
}

root.classList.add("script");
formatTimes(document);
const region = document.querySelector("[data-live]");
if (region) follow(region);
const login = document.getElementById("login");
if (login) {
  logIn(login);
  addEventListener("hashchange", () => logIn(login));
}
// An action can take some seconds. Its button shows that, and a second click is ignored.
addEventListener("submit", (event) => {
  if (event.target.method !== "post" || event.submitter?.hasAttribute("data-download")) return;
  if (event.target.hasAttribute("aria-busy")) event.preventDefault();
  event.target.setAttribute("aria-busy", "true");
});
addEventListener("pageshow", () => document.querySelectorAll("[aria-busy]").forEach((form) => form.removeAttribute("aria-busy")));
