// Jobs: revocations of many leases, in progress and finished. Those in progress can be paused, resumed and slowed down.

import { data } from "../api.js";
import { h } from "../dom.js";
import { count, duration, parseTime } from "../format.js";
import { ask } from "../dialogs.js";
import { body, button, empty, head, icon, sentence, toast, when, why } from "../parts.js";
import { change, note, pause, progress, rights } from "../progress.js";
import { refresh } from "../live.js";
import { href } from "../routes.js";

const page = 50;

export const title = () => "Jobs";

export async function load(place, signal) {
  const list = await data("GET", "sys/leases/jobs", { query: { limit: page }, signal });
  const jobs = list?.jobs ?? [];
  jobs.forEach(note);
  return { jobs, lack: await rights(jobs.filter((j) => j.state !== "finished"), signal) };
}

export const draw = (view) => [
  head("Jobs", "Revocations of many leases at once"),
  body(view, content, { needs: "Jobs are shown to tokens with read and sudo on sys/leases/jobs." }),
];

function content({ jobs, lack }) {
  if (!jobs.length) return empty("No jobs", "Revoking a prefix, a token with its children, a mount or a namespace is a job, and its progress is here.");
  const running = jobs.filter((j) => j.state !== "finished"), past = jobs.filter((j) => j.state === "finished");
  return h("div", { class: "stack", key: "content" },
    h("section", { class: "panel", key: "running", "aria-labelledby": "running" }, h("h2", { id: "running" }, "In progress"),
      running.length ? h("ul", { class: "jobs" }, running.map((j) => job(j, lack(j)))) : h("p", { class: "quiet" }, "Nothing is being revoked.")),
    past.length ? h("section", { class: "panel", key: "past", "aria-labelledby": "past" }, h("h2", { id: "past" }, "Finished"), table(past)) : null,
    jobs.length === page ? h("p", { class: "hint" }, `The newest ${count(page)} are shown.`) : null);
}

// target is what a job revokes: its kind and name.
function target(j) {
  const at = j.selector.indexOf(":");
  const kind = at < 0 ? "" : j.selector.slice(0, at), name = at < 0 ? j.selector : j.selector.slice(at + 1);
  return [h("span", { class: "quiet" }, kind), " ", kind === "prefix" ? h("a", { class: "mono breaks", href: href("leases", name.replace(/\/$/, "")) }, name) : h("span", { class: "mono breaks" }, name)];
}

const states = { sweeping: "marking leases", revoking: "destroying at targets" };

function job(j, lack) {
  const state = j.paused ? ["quiet", "pending", "paused"] : ["warn", "revoking", states[j.state] ?? j.state];
  return h("li", { key: j.id, "data-job": j.id }, h("p", { class: "job-head" }, h("span", null, target(j)),
    h("span", { class: `badge ${state[0]}` }, icon(state[1]), state[2]), h("span", { class: "quiet" }, `job ${j.id}, began `, when(parseTime(j.started), { alone: true }))), progress(j),
    h("div", { class: "job-foot" }, h("div", { class: "actions" }, pause(j, lack, refresh, failed, "small"), button("Rate …", { kind: "small", key: "rate", reason: lack, click: () => setRate(j) })),
      j.paused ? h("p", { class: "hint" }, "Nothing more is destroyed until it is resumed. The leases are invalid either way.") : null, why(lack)));
}

function failed(fault) {
  toast(sentence(fault), true);
  refresh();
}

const setRate = (j) => ask(`Rate of job ${j.id}`, {
  text: "How many credentials this job destroys per second, to spare a target. The leases are already invalid.",
  fields: [{ name: "rate", label: "Per second", hint: "empty: no limit", value: j.rate ? String(j.rate) : "", mono: true, check: (text) => (/^\d*$/.test(text) ? "" : "Write a whole number.") }],
  action: "Set",
  send: ({ rate }) => change(j, { rate: Number(rate) }),
});

function table(list) {
  return h("div", { class: "scroll" }, h("table", { class: "cards" }, h("caption", { class: "hidden" }, "Finished jobs"),
    h("thead", null, h("tr", null, [["What"], ["Cause"], ["Job", "num"], ["Leases", "num"], ["Failed", "num"], ["Took", "num"], ["Finished", "num"]].map(([name, kind]) => h("th", { scope: "col", class: kind }, name)))),
    h("tbody", null, list.map((j) => {
      const begin = parseTime(j.started), end = parseTime(j.finished);
      const cell = (name, value, kind = "num") => h("td", { class: kind, "data-label": name }, value);
      return h("tr", { key: j.id, "data-job": j.id }, h("th", { scope: "row" }, target(j)), cell("Cause", j.cause, ""), cell("Job", j.id), cell("Leases", count(j.total)),
        cell("Failed", count(j.failed), j.failed ? "num bad-text" : "num quiet"), cell("Took", end - begin < 1000 ? "<1s" : duration((end - begin) / 1000)), cell("Finished", when(end)));
    }))));
}
