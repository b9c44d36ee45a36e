import { useMutation } from "@tanstack/react-query";
import { useState } from "react";
import { request } from "../api/client";
import type { Session } from "../api/session";
import { base, cluster } from "../lib/cluster";
import { sentence } from "../lib/format";
import { useAddress } from "../lib/search";
import { Notice } from "../ui/basics";
import { Button, TextField } from "../ui/controls";
import { Clusters } from "./Clusters";
import logo from "./logo.svg";

/** The address carries only a code, so that a link cannot put words on this page. */
const loginErrors = new Map([
  ["expired", "The login took too long, or was begun in another browser. Try again."],
  ["provider_unavailable", "The identity provider cannot be reached. Try again."],
  ["brokers_unavailable", "The brokers cannot be reached. Try again."],
  ["too_many", "There have been too many logins. Try again in a minute."],
  ["denied", "The identity provider has denied the login."],
  ["rejected", "The brokers do not accept the identity provider's token."],
]);

export function Login({ session }: { session: Session }) {
  const [{ login_error }] = useAddress();
  const here = login_error ? "/" : location.pathname.slice(base.length) + location.search;
  return (
    <main className="login">
      <div className="card stack">
        <img src={logo} alt="" width={40} height={40} />
        <div>
          <h1>Log in to {cluster ?? "Moldau"}</h1>
          <p className="muted">You see and change what your ACLs allow.</p>
        </div>
        <Clusters session={session} />
        {login_error && (
          <Notice tone="bad">
            {loginErrors.get(login_error) ?? "The login has failed. The console's log has the cause."}
          </Notice>
        )}
        {session.login_methods.includes("password") && <PasswordForm next={here} />}
        {session.login_methods.includes("oidc") && (
          <a className="button" href={`${base}/auth/oidc/login?${new URLSearchParams({ next: here })}`}>
            Log in with single sign-on
          </a>
        )}
      </div>
    </main>
  );
}

function PasswordForm({ next }: { next: string }) {
  const [user, setUser] = useState("");
  const [password, setPassword] = useState("");
  const login = useMutation({
    mutationFn: () => request("POST", "/session", { user, password }),
    // A fresh page has no data of an earlier user. The origin keeps a path such as //host on this site.
    onSuccess: () => location.replace(location.origin + base + next),
  });
  return (
    <form
      className="stack"
      onSubmit={(event) => {
        event.preventDefault();
        login.mutate();
      }}
    >
      <TextField label="User" autoComplete="username" required value={user} onChange={setUser} />
      <TextField
        label="Password"
        type="password"
        autoComplete="current-password"
        required
        value={password}
        onChange={setPassword}
      />
      {login.error && <Notice tone="bad">{sentence(login.error.message)}</Notice>}
      <Button type="submit" kind="primary" label="Log in" disabled={login.isPending} />
    </form>
  );
}
