/**
 * Line icons on a 24 by 24 grid. They are decorative: the text next to them carries the meaning.
 * @module
 */
const circle = "M3 12a9 9 0 1 0 18 0a9 9 0 1 0-18 0";

const paths = {
  overview: "M3 12h4l3-8 4 16 3-8h4",
  cluster: "M9 3h6v6H9zM2 15h6v6H2zM16 15h6v6h-6zM12 9v3M5 15v-3h14v3",
  lock: "M5 11h14v10H5zM8 11V7a4 4 0 0 1 8 0v4M12 15v2",
  history: "M4 12a8 8 0 1 0 2.5-5.8L4 9M4 4v5h5M12 8v4l3 2",
  data: "M4 6c0-4 16-4 16 0s-16 4-16 0v12c0 4 16 4 16 0V6M4 12c0 4 16 4 16 0",
  chart: "M4 4v16h16M8 16v-4M12.5 16V7M17 16v-6",
  queue: "M3 7h4v10H3zM10 7h4v10h-4zM17 12h5M19.5 9.5 22 12l-2.5 2.5",
  list: "M9 6h12M9 12h12M9 18h12M4 6h.5M4 12h.5M4 18h.5",
  user: "M8 8a4 4 0 1 0 8 0a4 4 0 1 0-8 0M4 21c0-8 16-8 16 0",
  good: `${circle}M8 12.5l3 3 5-6`,
  warn: "M12 3 2 20h20zM12 10v4M12 17v.2",
  bad: `${circle}M9 9l6 6M15 9l-6 6`,
  info: `${circle}M12 11v5M12 8v.2`,
  neutral: `${circle}M8 12h8`,
  theme: "M20 14.5A8.5 8.5 0 1 1 9.5 4a7 7 0 0 0 10.5 10.5z",
  exit: "M10 4H4v16h6M9 12h12M17 8l4 4-4 4",
  copy: "M9 9h11v11H9zM5 15H4V4h11v1",
  download: "M12 4v11M7 11l5 5 5-5M4 20h16",
  search: "M4 11a7 7 0 1 0 14 0a7 7 0 1 0-14 0M16 16l5 5",
  plus: "M12 5v14M5 12h14",
  close: "M6 6l12 12M18 6 6 18",
  trash: "M4 7h16M9 7V4h6v3M6 7l1 13h10l1-13",
  refresh: "M20 12a8 8 0 1 1-2.5-5.8L20 9M20 4v5h-5",
  right: "M9 6l6 6-6 6",
} as const;

export type IconName = keyof typeof paths;

export function Icon({ name }: { name: IconName }) {
  return (
    <svg class="icon" viewBox="0 0 24 24" aria-hidden="true">
      <path d={paths[name]} />
    </svg>
  );
}
