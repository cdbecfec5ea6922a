// The stream of what happens to leases. A browser's EventSource cannot send the token in a header, so the stream is read here.

import { stream } from "./api.js";

const shortest = 1000, longest = 15_000; // ms between attempts to connect

// watch calls changed when something happened to leases that a query selects, and tell with the state of the stream: "live",
// "lost" while it reconnects, or "none" if the token has no events. It returns a function that ends it. After a lost
// connection it goes on where it was.
export function watch(query, changed, tell) {
  const abort = new AbortController();
  const { signal } = abort;
  let last = "", pause = shortest;
  const follow = async () => {
    const response = await stream("sys/leases/events", { query, last, signal });
    if (!response.ok) return response.status >= 500 || response.status === 429 || response.status === 412;
    tell("live");
    pause = shortest;
    const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
    let rest = "";
    for (;;) {
      const { done, value } = await reader.read();
      if (done) return true;
      const lines = (rest + value).split("\n");
      rest = lines.pop();
      let some = false;
      for (const line of lines) {
        if (line.startsWith("id:")) last = line.slice(3).trim();
        else if (line.startsWith("data:")) some = true;
      }
      if (some) changed();
    }
  };
  const run = async () => {
    while (!signal.aborted) {
      const again = await follow().catch(() => true);
      if (signal.aborted) return;
      tell(again ? "lost" : "none");
      if (!again) return;
      await new Promise((wake) => setTimeout(wake, pause));
      pause = Math.min(longest, pause * 2);
    }
  };
  run();
  return () => abort.abort();
}
