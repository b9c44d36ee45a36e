import { useMutation, useQueryClient } from "@tanstack/react-query";
import { X } from "lucide-react";
import { createContext, use, useEffect, useRef, useState, type ReactNode } from "react";
import { useSession } from "../api/session";
import { cluster } from "../lib/cluster";
import { sentence } from "../lib/format";
import { Notice } from "./basics";
import { Command } from "./Code";
import { Button, TextField, type ButtonProps } from "./controls";
import { toast } from "./Toasts";

/** A modal dialog, open while it is mounted. */
export function Modal({
  className,
  label,
  onClose,
  children,
}: {
  className: string;
  label: string;
  onClose: () => void;
  children: ReactNode;
}) {
  const dialog = useRef<HTMLDialogElement>(null);
  useEffect(() => {
    const opener = document.activeElement;
    dialog.current?.showModal();
    dialog.current?.querySelector<HTMLElement>("input, select, textarea")?.focus();
    return () => {
      if (opener instanceof HTMLElement) opener.focus();
    };
  }, []);
  return (
    <dialog ref={dialog} className={className} aria-label={label} onClose={onClose}>
      {children}
    </dialog>
  );
}

const ShowDialog = createContext<(dialog: ReactNode) => void>(() => {});

/** Holds the open dialog, so that it outlives the row or the view that it was opened from. */
export function Dialogs({ children }: { children: ReactNode }) {
  const [dialog, setDialog] = useState<ReactNode>();
  useEffect(() => {
    const close = () => setDialog(null);
    window.addEventListener("popstate", close);
    return () => window.removeEventListener("popstate", close);
  }, []);
  return (
    <ShowDialog value={setDialog}>
      {children}
      {dialog}
    </ShowDialog>
  );
}

export function useDialog(): (dialog: ReactNode) => void {
  return use(ShowDialog);
}

interface ActionProps extends ButtonProps {
  dialog: ReactNode;
  /** The right that the change needs, and those that the user has, if the brokers say. */
  needs?: [right: string, rights: string[] | null | undefined];
}

/** A button that opens the dialog of a change. A read-only console has none. */
export function Action({ dialog, needs: [right, rights] = ["", null], ...button }: ActionProps) {
  const show = useDialog();
  if (useSession().read_only) return null;
  const denied = rights && !rights.includes(right) ? { disabled: true, title: `This needs the right ${right}` } : {};
  return <Button onClick={() => show(dialog)} {...button} {...denied} />;
}

/** A switch that opens the dialog of a change, and moves once that is made. A read-only console has none. */
export function Switch({ label, on, dialog }: { label: string; on: boolean; dialog: ReactNode }) {
  const show = useDialog();
  if (useSession().read_only) return null;
  return (
    <button type="button" role="switch" className="button switch" aria-checked={on} onClick={() => show(dialog)}>
      {label}
    </button>
  );
}

interface ChangeProps {
  title: string;
  verb: string;
  /** The same change on the command line. */
  command: string;
  /** Makes the change, and returns a sentence that confirms it. */
  run: () => Promise<string>;
  danger?: boolean;
  /** A name that must be typed first, for a change that cannot be undone. */
  confirm?: string;
  disabled?: boolean;
  wide?: boolean;
  children?: ReactNode;
}

export function Change({ title, verb, command, run, danger, confirm, disabled, wide, children }: ChangeProps) {
  const show = useDialog();
  const queries = useQueryClient();
  const [typed, setTyped] = useState("");
  const change = useMutation({ mutationFn: run, onSuccess: toast, onSettled: () => void queries.invalidateQueries() });
  const close = () => show(null);
  return (
    <Modal className={wide ? "dialog wide" : "dialog"} label={title} onClose={close}>
      <form
        className="stack"
        onSubmit={(event) => {
          event.preventDefault();
          change.mutate(undefined, { onSuccess: close });
        }}
      >
        <header className="row">
          <h2 className="grow">{title}</h2>
          <Button kind="quiet" icon={X} label="Close" onClick={close} />
        </header>
        {cluster && <Notice tone={danger ? "warn" : "neutral"} title={`In cluster ${cluster}`} />}
        {children}
        {confirm !== undefined && <TextField label={`Type ${confirm} to confirm`} value={typed} onChange={setTyped} />}
        <Command text={command} />
        {change.error && <Notice tone="bad">{sentence(change.error.message)}</Notice>}
        <footer className="row">
          <Button label="Cancel" onClick={close} />
          <Button
            type="submit"
            kind={danger ? "danger" : "primary"}
            label={verb}
            disabled={disabled || change.isPending || (confirm !== undefined && typed !== confirm)}
          />
        </footer>
      </form>
    </Modal>
  );
}
