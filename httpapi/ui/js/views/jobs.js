// Jobs: revocations of many leases, in progress and finished. Those in progress can be paused, resumed and slowed down.

import { data } from "../api.js";
import { ask } from "../dialogs.js";
import { h } from "../dom.js";
import { count, duration, parseTime } from "../format.js";
import { refresh } from "../live.js";
import { body, button, empty, head, icon, panel, sentence, toast, when, why } from "../parts.js";
import { change, note, pause, progress, rights } from "../progress.js";
import { href } from "../routes.js";

const page = 50;

export const title = () => "Jobs";

const isFinished = (job) => job.state === "finished";

export async function load(place, signal) {
  const list = await data("GET", "sys/leases/jobs", { query: { limit: page, omit_expiries: true }, signal });
  const jobs = list?.jobs ?? [];
  jobs.forEach(note);

  return { jobs, lack: await rights(jobs.filter((job) => !isFinished(job)), { namespace: place.namespace, signal }) };
}

export const draw = (view, place) => [
  head("Jobs", "Revocations of many leases at once"),
  body(view, (found) => content(found, place), { needs: "Jobs are shown to tokens with read and sudo on sys/leases/jobs." }),
];

function content({ jobs, lack }, { namespace }) {
  if (!jobs.length) {
    return empty("No jobs", "Revoking a prefix, a token with its children, a mount or a namespace is a job, and its progress is here.");
  }

  const running = jobs.filter((job) => !isFinished(job));
  const past = jobs.filter(isFinished);
  const inProgress = running.length
    ? h("ul", { class: "jobs" }, running.map((job) => item(job, lack(job), namespace)))
    : h("p", { class: "quiet" }, "Nothing is being revoked.");

  return h("div", { class: "stack", key: "content" },
    panel("In progress", inProgress),
    past.length ? panel("Finished", table(past)) : null,
    jobs.length === page ? h("p", { class: "hint" }, `The newest ${count(page)} are shown.`) : null);
}

// target is what a job revokes: its kind and name.
function target(job) {
  const [, kind = "", name] = /^(?:([^:]*):)?(.*)$/s.exec(job.selector);
  const shown = kind === "prefix"
    ? h("a", { class: "mono breaks", href: href("leases", name.replace(/\/$/, "")) }, name)
    : h("span", { class: "mono breaks" }, name);

  return [h("span", { class: "quiet" }, kind), " ", shown];
}

const states = { sweeping: "marking leases", revoking: "destroying at targets" };

function stateBadge(job) {
  if (job.paused) return h("span", { class: "badge quiet" }, icon("pending"), "paused");
  return h("span", { class: "badge warn" }, icon("revoking"), states[job.state] ?? job.state);
}

function item(job, reason, namespace) {
  const paused = "Nothing more is destroyed until it is resumed. The leases are invalid either way.";

  return h("li", { key: job.id, "data-job": job.id },
    h("p", { class: "job-head" },
      h("span", null, target(job)),
      stateBadge(job),
      h("span", { class: "quiet" }, `job ${job.id}, began `, when(parseTime(job.started), { alone: true }))),
    progress(job),
    h("div", { class: "job-foot" },
      h("div", { class: "actions" },
        pause(job, { namespace, reason, changed: refresh, failed, size: "small" }),
        button("Rate …", { kind: "small", key: "rate", reason, click: () => setRate(job, namespace) })),
      job.paused ? h("p", { class: "hint" }, paused) : null,
      why(reason)));
}

function failed(fault) {
  toast(sentence(fault), true);
  refresh();
}

function setRate(job, namespace) {
  const check = (text) => (/^\d*$/.test(text) ? "" : "Write a whole number.");

  ask(`Rate of job ${job.id}`, {
    text: "How many credentials this job destroys per second, to spare a target. The leases are already invalid.",
    fields: [{ name: "rate", label: "Per second", hint: "empty: no limit", value: job.rate ? String(job.rate) : "", mono: true, check }],
    action: "Set",
    send: ({ rate }) => change(job, { rate: Number(rate) }, namespace),
  });
}

function table(jobs) {
  const titles = [
    ["What", "Cause"].map((name) => h("th", { scope: "col" }, name)),
    ["Job", "Leases", "Failed", "Took", "Finished"].map((name) => h("th", { scope: "col", class: "num" }, name)),
  ];

  return h("div", { class: "scroll" }, h("table", { class: "cards" },
    h("caption", { class: "hidden" }, "Finished jobs"),
    h("thead", null, h("tr", null, titles)),
    h("tbody", null, jobs.map(row))));
}

function row(job) {
  const end = parseTime(job.finished);
  const seconds = (end - parseTime(job.started)) / 1000;
  const cell = (name, value, kind = "num") => h("td", { class: kind, "data-label": name }, value);

  return h("tr", { key: job.id, "data-job": job.id },
    h("th", { scope: "row" }, target(job)),
    cell("Cause", job.cause, ""),
    cell("Job", job.id),
    cell("Leases", count(job.total)),
    cell("Failed", count(job.failed), job.failed ? "num bad-text" : "num quiet"),
    cell("Took", seconds < 1 ? "<1s" : duration(seconds)),
    cell("Finished", when(end)));
}
