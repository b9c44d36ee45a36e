import { Link, type LinkProps } from "@tanstack/react-router";
import { ChevronLeft } from "lucide-react";
import { useEffect, type ReactNode } from "react";
import { cluster } from "../lib/cluster";
import { useAddress } from "../lib/search";

interface PageProps {
  title: string;
  subtitle?: string;
  badges?: ReactNode;
  parent?: [label: string, to: LinkProps["to"]];
  actions?: ReactNode;
  children: ReactNode;
}

export function Page({ title, subtitle, badges, parent, actions, children }: PageProps) {
  useEffect(() => {
    document.title = cluster ? `${cluster} · ${title}` : `${title} · Moldau`;
  }, [title]);
  return (
    <div className="page stack">
      <header>
        <div className="grow">
          {parent && (
            <Link className="crumb" to={parent[1]} activeOptions={{ exact: true }}>
              <ChevronLeft />
              {parent[0]}
            </Link>
          )}
          <div className="row wrap">
            <h1>{title}</h1>
            {badges}
          </div>
          {subtitle && <p className="muted">{subtitle}</p>}
        </div>
        <div className="row wrap">{actions}</div>
      </header>
      {children}
    </div>
  );
}

function slug(title: string): string {
  return title.toLowerCase().replaceAll(" ", "-");
}

/** Shows the tab that the address names, or else the first. */
export function Tabs({ tabs }: { tabs: Record<string, ReactNode> }) {
  const [{ tab }] = useAddress();
  const titles = Object.keys(tabs);
  const current = titles.find((title) => slug(title) === tab) ?? titles[0] ?? "";
  return (
    <>
      <nav className="tabs" aria-label="Sections">
        {titles.map((title, i) => (
          <Link
            key={title}
            to="."
            search={i === 0 ? {} : { tab: slug(title) }}
            resetScroll={false}
            activeOptions={{ exact: true }}
            aria-current={title === current ? "page" : undefined}
          >
            {title}
          </Link>
        ))}
      </nav>
      <div className="stack" key={current}>
        {tabs[current]}
      </div>
    </>
  );
}
