/**
 * The cluster of this page, in a console for several. It comes from the address, and never changes:
 * another cluster is another page load, so no cached data or open dialog can pass to it.
 */
export const cluster = /^\/clusters\/([\w.-]+)/.exec(location.pathname)?.[1];

export function baseOf(name: string): string {
  return `/clusters/${name}`;
}

/** What precedes the paths of this page and of its API. */
export const base = cluster ? baseOf(cluster) : "";
