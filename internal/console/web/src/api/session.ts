import { queryOptions } from "@tanstack/react-query";
import { createContext, use } from "react";
import { moldau, type Flag } from "../lib/shell";
import { request } from "./client";

export interface Session {
  version: string;
  login_required: boolean;
  login_methods: ("password" | "oidc")[];
  user: string | null;
  read_only: boolean;
  registry: boolean;
  connect: boolean;
  brokers?: string;
  registry_url?: string;
  connect_url?: string;
  cluster?: string;
  clusters?: string[];
  masking?: boolean;
  masked?: boolean;
}

export const sessionQuery = queryOptions({ queryKey: ["session"], queryFn: () => request<Session>("GET", "/session") });

export const SessionContext = createContext<Session | null>(null);

export function useSession(): Session {
  const session = use(SessionContext);
  if (!session) throw new Error("there is no session");
  return session;
}

/**
 * Returns a function that spells a command for this cluster. It names even the default addresses,
 * because the user's current context may be another cluster.
 */
export function useCommand(): typeof moldau {
  const { brokers, registry_url, connect_url } = useSession();
  const target = (command: string): Flag => {
    if (/^(connect|table) /.test(command)) return ["--url", connect_url];
    return command.startsWith("schema ") ? ["--registry", registry_url] : ["-b", brokers?.split(",")[0]];
  };
  return (command, args, flags = []) => moldau(command, args, [...flags, target(command)]);
}
