// Visible data is requested again when something happened to it, or every two seconds where no events tell, except while the
// tab is hidden. The last data remains while the node does not respond.

import { Failure } from "./api.js";
import { watch } from "./events.js";

const period = 2000; // ms between a response and the next request
const periodWithEvents = 10_000; // the same while events tell what happens
const periodWithoutData = 5000; // the same while the node has never responded
const eventDelay = 700; // ms between requests because of events
const calmFor = 250; // ms for which the previous view remains, to avoid flicker

let running = null; // the feed of the view that is shown
const watchers = new Set();

// link is the state of the connection to the node: {state: "live" | "waiting" | "paused" | "lost", good, fault}. events is that
// of the stream of events: see watch. leaderless means that the node answers, but the cluster has no leader.
export const link = { state: "waiting", good: 0, fault: null, events: "none", leaderless: false };

// onLink calls watcher whenever link changes. It returns a function that ends that.
export function onLink(watcher) {
  watchers.add(watcher);
  return () => watchers.delete(watcher);
}

function changeLink(change) {
  Object.assign(link, change);
  for (const watcher of watchers) watcher(link);
}

function setState(state, fault = null) {
  changeLink({ state, fault, good: state === "live" ? Date.now() : link.good });
}

// start keeps one view supplied with data, until another start or stop.
//
//   load(signal, part)   returns the data. What it passes to part is shown until then, but only if nothing was shown before, so that
//                        later updates appear as a whole
//   draw(view)           gets {data, fault, whole}: the data of the last successful request, and the Failure of the last one, or null
//   denied()             is called after a 403, and may end the session
//   calm                 the previous view remains for a moment, until data arrives
//   events               selects the events after which the data is requested again; null if none do
export function start({ load, draw, denied, calm = false, events = null }) {
  stop();
  const feed = {
    load, draw, denied, events,
    view: { data: null, fault: null, whole: false },
    abort: new AbortController(),
    busy: false, // a request is under way
    outdated: false, // something has changed since that began
    pollTimer: 0,
    eventTimer: 0,
    unwatch: null,
  };
  running = feed;

  // The request comes first, so that it is on its way while the rest is drawn.
  request(feed);
  follow(feed);

  const drawIfStillEmpty = () => {
    if (running === feed && !feed.view.data && !feed.view.fault) draw(feed.view);
  };
  if (calm) setTimeout(drawIfStillEmpty, calmFor);
  else draw(feed.view);
}

export function stop() {
  if (!running) return;

  unfollow(running);
  clearTimeout(running.pollTimer);
  running.abort.abort();
  running = null;
}

// follow requests the data anew after events, though not after each of many.
function follow(feed) {
  if (!feed.events || feed.unwatch || document.hidden) return;

  const refreshNow = () => {
    feed.eventTimer = 0;
    if (running === feed && !document.hidden) refresh();
  };
  const changed = () => {
    feed.eventTimer ||= setTimeout(refreshNow, eventDelay);
  };
  feed.unwatch = watch(feed.events, changed, (events) => changeLink({ events }));
}

function unfollow(feed) {
  feed.unwatch?.();
  feed.unwatch = null;
  clearTimeout(feed.eventTimer);
  feed.eventTimer = 0;
  link.events = "none";
}

// refresh requests data immediately, after a change made by this page.
export function refresh() {
  if (!running) return;

  if (running.busy) {
    running.outdated = true;
  } else {
    clearTimeout(running.pollTimer);
    request(running);
  }
}

// redraw draws the existing data again, after a choice that needs no new data.
export function redraw() {
  running?.draw(running.view);
}

async function request(feed) {
  feed.busy = true;
  feed.outdated = false;

  try {
    received(feed, await feed.load(feed.abort.signal, (part) => receivedPart(feed, part)));
  } catch (fault) {
    await failed(feed, fault);
  }
  if (running !== feed) return;

  feed.busy = false;
  feed.draw(feed.view);
  schedule(feed);
}

function receivedPart(feed, data) {
  if (running !== feed || feed.view.data) return;

  feed.view = { data, fault: null, whole: false };
  feed.draw(feed.view);
}

function received(feed, data) {
  if (running !== feed) return;

  feed.view = { data, fault: null, whole: true };
  link.leaderless = Boolean(data.alone);
  setState("live");
}

async function failed(feed, fault) {
  if (running !== feed) return;

  const isBug = !(fault instanceof Failure);
  if (isBug) console.error(fault);
  feed.view = { ...feed.view, fault };
  link.leaderless = Boolean(fault.leaderless);

  // A node that refuses the request does respond.
  if (isBug || fault.away) setState("lost", fault);
  else setState("live");

  if (fault.status === 403) await feed.denied();
}

function schedule(feed) {
  clearTimeout(feed.pollTimer);
  if (document.hidden) setState("paused");
  else feed.pollTimer = setTimeout(() => request(feed), delayOf(feed));
}

function delayOf(feed) {
  if (feed.outdated) return 0;
  if (link.state === "lost" && feed.view.data === null) return periodWithoutData;
  return link.events === "live" ? periodWithEvents : period;
}

document.addEventListener("visibilitychange", () => {
  if (!running) return;

  if (document.hidden) {
    unfollow(running);
    clearTimeout(running.pollTimer);
    if (!running.busy) setState("paused");
  } else {
    follow(running);
    if (!running.busy) request(running);
  }
});
