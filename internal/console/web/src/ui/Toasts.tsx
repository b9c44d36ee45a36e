import { useSyncExternalStore } from "react";
import { ToneIcon } from "./basics";

const shownMs = 5000;
let toasts: { id: number; text: string }[] = [];
let lastID = 0;
let notify = () => {};

/** Confirms a change for a few seconds. */
export function toast(text: string): void {
  const id = ++lastID;
  toasts = [...toasts, { id, text }];
  notify();
  setTimeout(() => {
    toasts = toasts.filter((t) => t.id !== id);
    notify();
  }, shownMs);
}

function subscribe(listener: () => void): () => void {
  notify = listener;
  return () => {};
}

export function Toasts() {
  return (
    <output className="toasts">
      {useSyncExternalStore(subscribe, () => toasts).map(({ id, text }) => (
        <span key={id} className="toast row">
          <ToneIcon tone="good" />
          {text}
        </span>
      ))}
    </output>
  );
}
