// Asks the node for the cluster every two seconds, and shows the chosen view of the answer.

import {call, hasCredentials, signIn, usesTicket} from "./api.js";
import {showCharts} from "./charts.js";
import {showMaintenance, showNodes, showOperations, showShards, showTransactions}
  from "./cluster.js";
import {coordination, showCoordination} from "./coordination.js";
import {byId} from "./dom.js";
import {capital, clock} from "./format.js";
import {showHealth, showSilence} from "./health.js";
import {hotKeys, showHotKeys} from "./hot_keys.js";
import {forgetKeys, showKeys} from "./keys.js";
import {showRing} from "./ring.js";
import {showSlowRequests} from "./slow.js";
import {storedSamples, storedTheme, storedTicket} from "./storage.js";
import {Traffic} from "./traffic.js";

const PAUSE_MS = 2000;
// The node itself waits two seconds for the others.
const PATIENCE_MS = 5000;
const THEMES = ["auto", "light", "dark"];

const traffic = new Traffic(JSON.parse(storedSamples.get()) ?? [], Date.now());
const signInForm = byId("sign-in");
// The newest answer, and its time.
let last = null;

const VIEWS = {
  overview(cluster) {
    showCharts(traffic.samples);
    showNodes(cluster, traffic.rates);
    showMaintenance(cluster);
    showOperations(cluster);
    showTransactions(cluster, traffic.samples.at(-1));
    showRing(cluster);
  },
  shards: showShards,
  keys: showKeys,
  hot: showHotKeys,
  coordination: showCoordination,
  slow: showSlowRequests,
};

function showView() {
  const [wanted, detail] = location.hash.slice(1).split("/");
  const chosen = Object.hasOwn(VIEWS, wanted) ? wanted : "overview";
  for (const name of Object.keys(VIEWS)) {
    byId(`view-${name}`).hidden = name !== chosen || last === null;
    document.querySelector(`nav [href="#${name}"]`).ariaCurrent = name === chosen ? "page" : null;
  }
  // A list would be stale when its view opens again, and the next user may have other rights.
  if (byId("view-hot").hidden) hotKeys.forget();
  if (byId("view-coordination").hidden) coordination.forget();
  if (last !== null) VIEWS[chosen](last.cluster, detail);
}

function showCluster(cluster) {
  last = {cluster, time: Date.now()};
  traffic.add(cluster, last.time);
  storedSamples.set(JSON.stringify(traffic.samples));
  if (cluster.ticket) storedTicket.set(cluster.ticket);
  byId("source").textContent =
    [cluster.user, `node ${cluster.node_id}`, clock(last.time)].filter(Boolean).join(" · ");
  byId("sign-out").hidden = !hasCredentials();
  showHealth(cluster);
  showView();
}

// Nothing is asked meanwhile, because every refusal is a line in the audit log.
function askForUser(error) {
  last = null;
  storedTicket.clear();
  forgetKeys();
  showView();
  document.title = "Sign in · Flotilla";
  byId("console").hidden = true;
  signInForm.hidden = false;
  const complaint = usesTicket() ? "Your session has ended." : `${capital(error.message)}.`;
  signInForm.querySelector(".complaint").textContent = hasCredentials() ? complaint : "";
  signInForm.elements.user.focus();
  return nextEvent(signInForm, "submit");
}

const nextEvent = (target, name) =>
  new Promise((resolve) => target.addEventListener(name, resolve, {once: true}));

async function watch() {
  for (;;) {
    const reply = await call("cluster", {patience: PATIENCE_MS});
    if (reply.status === 401) {
      await askForUser(reply.error);
      continue;
    }
    signInForm.hidden = true;
    byId("console").hidden = false;
    document.body.classList.toggle("is-stale", Boolean(reply.error));
    // A fault in drawing is reported, and the watch goes on.
    queueMicrotask(() => (reply.error ? showSilence(reply, last) : showCluster(reply)));
    await new Promise((resolve) => setTimeout(resolve, PAUSE_MS));
    if (document.hidden) {
      document.title = "Flotilla";
      await nextEvent(document, "visibilitychange");
    }
  }
}

function setTheme(theme) {
  document.documentElement.dataset.theme = theme;
  byId("theme").textContent = `Theme: ${theme}`;
}

byId("theme").addEventListener("click", () => {
  const next = THEMES[(THEMES.indexOf(document.documentElement.dataset.theme) + 1) % THEMES.length];
  setTheme(next);
  storedTheme.set(next);
});
signInForm.addEventListener("submit", (event) => {
  event.preventDefault();
  signIn(signInForm.elements.user.value.trim(), signInForm.elements.secret.value);
  signInForm.elements.secret.value = "";
});
byId("sign-out").addEventListener("click", () => {
  // A reply that arrives before the page unloads would store the ticket again.
  addEventListener("pagehide", () => [storedTicket, storedSamples].forEach((item) => item.clear()));
  location.reload();
});
addEventListener("hashchange", showView);
// A phone that wakes up must not show last night's figures as today's.
document.addEventListener("visibilitychange", () => {
  if (Date.now() - last?.time > PAUSE_MS + PATIENCE_MS) document.body.classList.add("is-stale");
});

setTheme(storedTheme.get() ?? "auto");
showView();
watch();
