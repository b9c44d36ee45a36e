import { useSyncExternalStore } from "react";

export type Theme = "light" | "dark";

const storageKey = "moldau.theme";
const darkQuery = matchMedia("(prefers-color-scheme: dark)");
// Only events change this. Chromium drops the event if `matches` is read between a change and the next frame.
let systemDark = darkQuery.matches;
const listeners = new Set<() => void>();

function current(): Theme {
  const chosen = localStorage.getItem(storageKey);
  return chosen === "light" || chosen === "dark" ? chosen : systemDark ? "dark" : "light";
}

function apply(): void {
  document.documentElement.dataset.theme = current();
  listeners.forEach((listener) => listener());
}

function subscribe(listener: () => void): () => void {
  listeners.add(listener);
  return () => listeners.delete(listener);
}

/** Applies the theme that the user has chosen, or else that of the system. */
export function startTheme(): void {
  darkQuery.addEventListener("change", (event) => {
    systemDark = event.matches;
    apply();
  });
  apply();
}

export function setTheme(theme: Theme): void {
  localStorage.setItem(storageKey, theme);
  apply();
}

export function useTheme(): Theme {
  return useSyncExternalStore(subscribe, current);
}

/** Resolves a color of the style sheet, for a canvas. */
export function themeColor(name: string): string {
  const probe = document.body.appendChild(document.createElement("span"));
  probe.style.color = `var(--${name})`;
  const { color } = getComputedStyle(probe);
  probe.remove();
  return color;
}
