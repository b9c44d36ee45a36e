import { useQuery } from "@tanstack/react-query";
import { Link, Outlet, type ErrorComponentProps } from "@tanstack/react-router";
import { Bug, LogOut, Moon, Search, SearchX, Sun, User } from "lucide-react";
import { Fragment, useEffect } from "react";
import { prefix, request } from "../api/client";
import { SessionContext, sessionQuery, useSession } from "../api/session";
import { base } from "../lib/cluster";
import { setTheme, useTheme } from "../lib/theme";
import { Badge, Card, Empty } from "../ui/basics";
import { Button } from "../ui/controls";
import { Dialogs, useDialog } from "../ui/Dialog";
import { Failure } from "../ui/Loaded";
import { Page } from "../ui/Page";
import { Toasts } from "../ui/Toasts";
import { Clusters } from "./Clusters";
import { Login } from "./Login";
import logo from "./logo.svg";
import { Palette } from "./Palette";
import { sections } from "./sections";

export function Shell() {
  const { data: session, error } = useQuery({
    ...sessionQuery,
    refetchInterval: (query) => (query.state.error ? 3000 : false),
  });
  if (!session) return <main className="login">{error && <Failure error={error} />}</main>;
  if (session.login_required && session.user === null) return <Login session={session} />;
  return (
    <SessionContext value={session}>
      <Dialogs>
        <div className="shell">
          <Sidebar />
          <main id="main" tabIndex={-1}>
            <Outlet />
          </main>
        </div>
        <Toasts />
      </Dialogs>
    </SessionContext>
  );
}

function Sidebar() {
  const session = useSession();
  return (
    <aside className="sidebar">
      <a className="button skip" href="#main">
        Skip to the content
      </a>
      <Link to="/" className="brand">
        <img src={logo} alt="" width={28} height={28} />
        Moldau
      </Link>
      <Clusters session={session} />
      <SearchButton />
      <nav aria-label="Screens">
        {sections.map(({ heading, screens }) => (
          <Fragment key={heading}>
            {heading && <span className="nav-heading">{heading}</span>}
            {screens.map(({ title, to, icon: Icon }) => (
              <Link key={to} to={to} activeOptions={{ exact: to === "/", includeSearch: false }}>
                <Icon />
                {title}
              </Link>
            ))}
          </Fragment>
        ))}
      </nav>
      <Footer />
    </aside>
  );
}

function SearchButton() {
  const show = useDialog();
  useEffect(() => {
    const onKey = (event: KeyboardEvent) => {
      const typing = event.target instanceof Element && event.target.matches("input, textarea, select");
      const wanted = (event.key === "k" && (event.ctrlKey || event.metaKey)) || (event.key === "/" && !typing);
      if (wanted && !document.querySelector("dialog[open]")) {
        event.preventDefault();
        show(<Palette />);
      }
    };
    window.addEventListener("keydown", onKey);
    return () => window.removeEventListener("keydown", onKey);
  }, [show]);
  return (
    <button
      type="button"
      className="button search-button"
      aria-keyshortcuts="/ Control+K Meta+K"
      onClick={() => show(<Palette />)}
    >
      <Search />
      Search
      <kbd aria-hidden>/</kbd>
    </button>
  );
}

async function logOut(): Promise<void> {
  await request("DELETE", "/session");
  location.assign(`${base}/`); // a fresh page has none of the user's data
}

function Footer() {
  const { user, version, read_only, masked } = useSession();
  const dark = useTheme() === "dark";
  return (
    <footer>
      {(read_only || masked) && (
        <div className="row wrap">
          {read_only && <Badge tone="warn">Read-only</Badge>}
          {masked && <Badge tone="violet">Masked view</Badge>}
        </div>
      )}
      {user !== null && (
        <div className="row">
          <User className="muted" />
          <span className="grow clip">{user}</span>
          <Button kind="quiet" icon={LogOut} label="Log out" onClick={() => void logOut()} />
        </div>
      )}
      <div className="row">
        <span className="version grow clip muted" title={version}>
          {version}
        </span>
        <a href={`${prefix}/openapi.json`}>API</a>
        <Button
          kind="quiet"
          icon={dark ? Sun : Moon}
          label={dark ? "Use the light theme" : "Use the dark theme"}
          onClick={() => setTheme(dark ? "light" : "dark")}
        />
      </div>
    </footer>
  );
}

export function NotFound() {
  return (
    <Page title="Not found">
      <Card>
        <Empty
          icon={SearchX}
          tone="neutral"
          title="There is no such page"
          text="Press / to search for a topic, a group or a screen."
        />
      </Card>
    </Page>
  );
}

export function Crashed({ error }: ErrorComponentProps) {
  return (
    <Page title="Error">
      <Card>
        <Empty icon={Bug} tone="bad" title="This screen has failed" text={String(error)}>
          <Button label="Reload" onClick={() => location.reload()} />
        </Empty>
      </Card>
    </Page>
  );
}
