import type { VNode } from "preact";

// 16 by 16, stroked.
const paths = {
  overview: "M2 2.5v11h12M4.5 10l3-3.5 2.5 2 3.5-4.5",
  conversations: "M2.5 3h11v8h-6l-3 2.5V11h-2zM5.5 6h5M5.5 8.2h3",
  runs: "M8 2a6 6 0 1 0 0 12A6 6 0 0 0 8 2zM6.7 5.6v4.8L10.5 8z",
  failures: "M8 2.3 14 13H2zM8 6.5v3M8 11.2v.1",
  users: "M8 2.5a2.6 2.6 0 1 0 0 5.2 2.6 2.6 0 0 0 0-5.2zM3 13.5c.4-2.4 2.3-3.6 5-3.6s4.6 1.2 5 3.6",
  why: "M8 2a6 6 0 1 0 0 12A6 6 0 0 0 8 2zM6.2 6.5a1.8 1.8 0 1 1 2.7 1.6c-.6.3-.9.6-.9 1.1M8 11.3v.1",
  audit: "M3.5 2h9v12h-9zM6 5.2h4M6 8h4M6 10.8h2.5",
  keys: "M5.2 8a2.8 2.8 0 1 0 0 5.6 2.8 2.8 0 0 0 0-5.6zM7.2 8.8 13 3M11.2 4.8l2 2M9.3 6.7l1.4 1.4",
};

export function Icon({ name }: { name: keyof typeof paths }): VNode {
  return <svg class="icon" viewBox="0 0 16 16" aria-hidden="true"><path d={paths[name]} /></svg>;
}

export function Logo(): VNode {
  return (
    <svg class="logo" viewBox="0 0 32 32" aria-hidden="true">
      <rect width="32" height="32" rx="8" />
      <path d="M6 17h5l3-8 4 14 3-9 1.5 3H26" />
    </svg>
  );
}
