// Small charts in SVG. Each has a text alternative.

import { h } from "./dom.js";
import { count, duration, short } from "./format.js";

const axis = (bucket) => (bucket.before === null || bucket.before === undefined ? "later" : `≤ ${duration(bucket.before)}`);

// expiry is a histogram of the leases' expiry. buckets come from the API: {after, before, leases}.
export function expiry(buckets) {
  const most = Math.max(1, ...buckets.map((b) => b.leases));
  const top = 20, floor = 172, step = 100 / buckets.length;
  const words = buckets.map((b) => `${b.before ? `within ${duration(b.before)}` : `after ${duration(b.after)}`}: ${count(b.leases)}`).join("; ");
  return h("svg", { class: "expiry", width: "100%", height: 196, role: "img", "aria-label": `Active leases by time until they expire. ${words}` },
    h("line", { class: "base", x1: "0", x2: "100%", y1: floor + 0.5, y2: floor + 0.5 }),
    buckets.map((b, i) => {
      const high = b.leases ? Math.max(3, Math.round((b.leases / most) * (floor - top))) : 0;
      const middle = `${(i + 0.5) * step}%`;
      return h("g", { class: i === 0 ? "soon" : "" },
        h("title", null, `${b.before ? `${duration(b.after)} to ${duration(b.before)}` : `after ${duration(b.after)}`} from now: ${count(b.leases)}`),
        high ? h("rect", { class: "bar", x: `${(i + 0.14) * step}%`, width: `${0.72 * step}%`, y: floor - high, height: high, rx: 2 }) : null,
        h("text", { class: b.leases ? "value" : "value none", x: middle, y: floor - high - 6 }, short(b.leases)),
        h("text", { class: "tick", x: middle, y: floor + 18 }, axis(b)));
    }));
}

// spark is a line chart of earlier values, starting at zero. points are numbers, oldest first.
export function spark(points, words, tone = "") {
  const wide = 96, high = 20;
  const most = Math.max(...points, 0.001);
  const at = points.map((p, i) => `${((i / (points.length - 1)) * wide).toFixed(1)},${(high - 2 - (p / most) * (high - 4)).toFixed(1)}`);
  return h("svg", { class: "spark", viewBox: `0 0 ${wide} ${high}`, width: wide, height: high, role: "img", "aria-label": words },
    h("line", { x1: 0, x2: wide, y1: high - 1.5, y2: high - 1.5 }),
    points.length > 1 && points.some((p) => p > 0) ? h("polyline", { class: tone, points: at.join(" ") }) : null);
}

// shares is a bar that shows the parts of a whole: [{n, tone, word}].
export function shares(parts) {
  const whole = parts.reduce((sum, p) => sum + p.n, 0);
  let x = 0;
  return h("svg", { class: "shares", width: "100%", height: 6, role: "img", "aria-label": parts.map((p) => `${count(p.n)} ${p.word}`).join(", ") },
    h("rect", { class: "rest", x: 0, width: "100%", height: 6, rx: 3 }),
    parts.filter((p) => p.n > 0).map((p) => {
      const width = (p.n / whole) * 100;
      const part = h("rect", { class: p.tone, x: `${x}%`, width: `${width}%`, height: 6 });
      x += width;
      return part;
    }));
}

// life is a bar for a lease's lifetime: elapsed and remaining time, and the last renewal.
export function life({ from, renewed, now, to }, words) {
  const end = to ?? Math.max(now, from + 1) * 1;
  const share = (t) => Math.min(100, Math.max(0, ((t - from) / Math.max(1, end - from)) * 100));
  const at = to === null ? 100 : share(now);
  return h("svg", { class: "life", width: "100%", height: 36, role: "img", "aria-label": words },
    h("rect", { class: "rest", x: 0, width: "100%", y: 12, height: 12, rx: 6 }),
    h("rect", { class: "gone", x: 0, width: `${at}%`, y: 12, height: 12, rx: 6 }),
    renewed ? h("line", { class: "mark", x1: `${share(renewed)}%`, x2: `${share(renewed)}%`, y1: 8, y2: 28 }) : null,
    h("line", { class: "now", x1: `${at}%`, x2: `${at}%`, y1: 4, y2: 32 }));
}
