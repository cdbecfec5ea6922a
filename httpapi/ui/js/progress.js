// How far a revocation job is, how fast it goes, and the pause of it.

import { capabilities, data } from "./api.js";
import { h } from "./dom.js";
import { count, duration, now, parseTime, perSecond } from "./format.js";
import { button, lacks, meter } from "./parts.js";

const span = 20_000; // ms over which the rate is measured
const least = 1000; // ms; the rate of a shorter time says little
const seen = new Map(); // by job ID: [{at, done}], oldest first

// note stores how far a job is, to measure its rate.
export function note(job) {
  if (job.state === "finished" || job.paused) {
    seen.delete(job.id); // after a pause, the rate is measured anew
    return;
  }

  const samples = seen.get(job.id) ?? [];
  if (samples.length && job.done < samples.at(-1).done) samples.length = 0;
  samples.push({ at: Date.now(), done: job.done });
  while (samples.length > 2 && samples[1].at <= Date.now() - span) samples.shift();
  seen.set(job.id, samples);
}

// speed returns how many leases of a job are done per second, from the start of the job if this page has not seen enough of it;
// null if it is unknown.
function speed(job) {
  const samples = seen.get(job.id);
  if (!samples) return null;

  const [begin, end] = [samples[0], samples.at(-1)];
  if (end.at - begin.at >= least) return ((end.done - begin.done) / (end.at - begin.at)) * 1000;

  const age = now() - parseTime(job.started);
  return job.done && age >= least ? (job.done / age) * 1000 : null;
}

// progress shows a job's progress as a bar and in numbers.
export function progress(job) {
  const rate = speed(job);
  const hasEstimate = rate && job.left && job.state === "revoking";
  const figure = (name, text, kind = "") => h("span", { class: `num ${kind}`, "data-progress": name, key: name }, text);

  return h("div", { class: "progress" }, meter(job.done, job.total, `Job ${job.id}`),
    h("p", { class: "progress-figures" },
      figure("done", `${count(job.done)} of ${count(job.total)} done`),
      figure("left", `${count(job.left)} left`),
      figure("failed", `${count(job.failed)} failed`, job.failed ? "bad-text" : ""),
      rate === null ? null : figure("rate", `${perSecond(rate)} per second`),
      hasEstimate ? figure("time", `about ${duration(Math.max(1, job.left / rate))} to go`) : null,
      job.rate && job.state !== "finished" ? figure("limit", `at most ${count(job.rate)} per second`) : null));
}

const path = (job) => `sys/leases/jobs/${job.id}`;

// rights asks whether the token may pause these jobs of a namespace, and returns a function that says why it may not: "" if it may.
export async function rights(jobs, { namespace, signal }) {
  const may = await capabilities(jobs.map(path), signal, namespace);
  return (job) => (may(path(job), "update", "sudo") ? "" : lacks(path(job), "update", "sudo"));
}

// change pauses a job, resumes it or sets its rate, and returns the job.
export const change = (job, to, namespace) => data("PUT", path(job), { body: to, namespace });

// pause is the button that pauses or resumes a job. changed gets the job after that, failed the failure.
export function pause(job, { namespace, reason, changed, failed, size = "" }) {
  const click = () => change(job, { paused: !job.paused }, namespace).then(changed, failed);
  return button(job.paused ? "Resume" : "Pause", { key: "pause", kind: job.paused ? `${size} primary` : size, reason, click });
}
