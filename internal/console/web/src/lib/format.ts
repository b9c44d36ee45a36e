/** A number that the cluster may not know. */
export type Maybe = number | null | undefined;

const unknown = "–";
const whole = new Intl.NumberFormat("en", { maximumFractionDigits: 0 });
const short = new Intl.NumberFormat("en", { notation: "compact", maximumSignificantDigits: 3 });
const threeDigits = new Intl.NumberFormat("en", { maximumSignificantDigits: 3 });

export function count(n: Maybe): string {
  return n == null ? unknown : whole.format(n);
}

export function compact(n: Maybe): string {
  if (n == null) return unknown;
  return short.format(Math.abs(n) < 10 ? Math.round(n * 100) / 100 : n);
}

export function plural(n: number, noun: string): string {
  return `${count(n)} ${noun}${n === 1 ? "" : "s"}`;
}

export function bytes(n: Maybe): string {
  if (n == null || n < 0) return unknown;
  const units = ["B", "kB", "MB", "GB", "TB", "PB"];
  const power = Math.min(Math.floor(Math.log10(Math.max(n, 1)) / 3), units.length - 1);
  return `${threeDigits.format(power === 0 ? Math.round(n) : n / 1000 ** power)} ${units[power]}`;
}

export function milliseconds(ms: Maybe): string {
  if (ms == null) return unknown;
  return ms < 1000 ? `${threeDigits.format(ms)} ms` : duration(ms / 1000);
}

export function duration(seconds: Maybe): string {
  if (seconds == null) return unknown;
  if (seconds < 10) return `${Math.round(seconds * 10) / 10} s`;
  if (seconds < 90) return `${Math.round(seconds)} s`;
  if (seconds < 10 * 60) return `${Math.round(seconds / 6) / 10} min`;
  if (seconds < 90 * 60) return `${Math.round(seconds / 60)} min`;
  if (seconds < 48 * 3600) return `${Math.round(seconds / 360) / 10} h`;
  return `${count(seconds / 86400)} days`;
}

export function ago(ms: Maybe): string {
  return ms == null || ms < 0 ? unknown : `${duration(Math.max(0, Math.round((Date.now() - ms) / 1000)))} ago`;
}

function pad(n: number, width = 2): string {
  return String(n).padStart(width, "0");
}

/** The local time of day. */
export function clock(ms: number): string {
  const t = new Date(ms);
  return `${pad(t.getHours())}:${pad(t.getMinutes())}:${pad(t.getSeconds())}`;
}

/** A local date and time. A producer chooses its timestamps, so one may be beyond the calendar. */
export function timestamp(ms: Maybe): string {
  if (ms == null || ms < 0) return unknown;
  const t = new Date(ms);
  if (Number.isNaN(t.getTime())) return String(ms);
  return `${t.getFullYear()}-${pad(t.getMonth() + 1)}-${pad(t.getDate())} ${clock(ms)}.${pad(t.getMilliseconds(), 3)}`;
}

/** Turns a constant such as PreparingRebalance or DESCRIBE_CONFIGS into words. */
export function words(constant: string): string {
  return sentence(
    constant
      .replace(/([a-z])([A-Z])/g, "$1 $2")
      .replaceAll("_", " ")
      .toLowerCase(),
  );
}

export function sentence(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1);
}

/** The sum of numbers, which is unknown if all of them are. */
export function sum(numbers: Maybe[]): Maybe {
  const known = numbers.filter((n) => n != null);
  return numbers.length > 0 && known.length === 0 ? null : known.reduce((a, b) => a + b, 0);
}

export function matches(text: string, search: string): boolean {
  return text.toLowerCase().includes(search.trim().toLowerCase());
}
