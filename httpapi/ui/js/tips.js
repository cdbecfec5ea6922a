// The tooltip with the exact time or the reason for the element under the pointer or with the focus.

import { exact } from "./format.js";

const explained = "[data-tip], time[data-at]";
const margin = 4; // pixels to the edge of the window
const gap = 6; // pixels to the element

// showFor puts the tooltip above an element, or below it if there is no room. null hides it.
function showFor(el) {
  const tip = document.getElementById("tip");
  if (!tip) return;

  tip.hidden = !el;
  if (!el) return;
  tip.textContent = el.dataset.tip ?? exact(Number(el.dataset.at));

  const box = el.getBoundingClientRect();
  const size = tip.getBoundingClientRect();
  const above = box.top - size.height - gap;
  const centred = box.left + box.width / 2 - size.width / 2;
  tip.style.top = `${above < margin ? box.bottom + gap : above}px`;
  tip.style.left = `${Math.max(margin, Math.min(innerWidth - size.width - margin, centred))}px`;
}

// ofFocus returns the element to explain when one gets the focus. The times in a table cannot get it, so its links stand for them.
function ofFocus(target) {
  if (!target.matches(":focus-visible")) return null;
  return target.closest(explained) ?? target.closest("tr")?.querySelector("time[data-at]");
}

// tips starts showing tooltips.
export function tips() {
  document.addEventListener("mouseover", (event) => showFor(event.target instanceof Element ? event.target.closest(explained) : null));
  document.addEventListener("focusin", (event) => showFor(ofFocus(event.target)));
  document.addEventListener("focusout", () => showFor(null));
  document.addEventListener("scroll", () => showFor(null), true);
  document.addEventListener("keydown", (event) => event.key === "Escape" && showFor(null));
}
