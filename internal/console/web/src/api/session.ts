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
}

export const sessionQuery = queryOptions({ queryKey: ["session"], queryFn: () => request<Session>("GET", "/session") });

export const SessionContext = createContext<Session | null>(null);

export function useSession(): Session {
  const session = use(SessionContext);
  if (!session) throw new Error("there is no session");
  return session;
}

const defaultBroker = "127.0.0.1:9092";

/** Returns a function that spells a command for this cluster. */
export function useCommand(): typeof moldau {
  const broker = useSession().brokers?.split(",")[0];
  const target: Flag = ["-b", broker !== defaultBroker && broker];
  return (command, args, flags = []) => moldau(command, args, [...flags, target]);
}
