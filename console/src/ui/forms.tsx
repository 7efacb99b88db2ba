// Forms, and the dialog that confirms an action.

import type { ComponentChildren, VNode } from "preact";
import { useEffect, useId, useLayoutEffect, useRef, useState } from "preact/hooks";
import { useAction } from "../api/hooks.ts";
import { href, navigate } from "../router.ts";
import { useSession } from "../session.ts";
import { FormError } from "./states.tsx";

/** Returns the trimmed value of a field. */
export type Values = (name: string) => string;

function valuesOf(form: HTMLFormElement): Values {
  const data = new FormData(form);
  return (name) => {
    const value = data.get(name);
    return typeof value === "string" ? value.trim() : "";
  };
}

export function Form({ onValues, class: className, children }: { onValues: (value: Values, form: HTMLFormElement) => void; class?: string; children: ComponentChildren }): VNode {
  return (
    <form
      method="post"
      class={className ?? "stack"}
      onSubmit={(event) => {
        event.preventDefault();
        onValues(valuesOf(event.currentTarget), event.currentTarget);
      }}
    >
      {children}
    </form>
  );
}

export interface FieldProps {
  readonly name: string;
  readonly label: string;
  readonly hint?: string;
  readonly placeholder?: string;
  readonly required?: boolean;
  readonly type?: "password" | "datetime-local" | "multiline";
  /** Makes it a select: values, or pairs of value and label. */
  readonly options?: readonly (string | readonly [string, string])[];
}

export function Field({ name, label, hint, placeholder, required = false, type, options }: FieldProps): VNode {
  const id = useId();
  const common = { id, name, required, "aria-describedby": hint && `${id}-hint` };
  const text = { ...common, placeholder, autocomplete: "off", autocapitalize: "off", spellcheck: false } as const;
  return (
    <div class="field">
      <label for={id}>{label}</label>
      {options ? (
        <select {...common}>
          {options.map((option) => (typeof option === "string" ? [option, option] : option)).map(([value, shown]) => <option key={value} value={value}>{shown}</option>)}
        </select>
      ) : type === "multiline" ? <textarea {...text} rows={3} /> : type ? <input {...text} type={type} /> : <input {...text} type="text" />}
      {hint && <p class="hint" id={`${id}-hint`}>{hint}</p>}
    </div>
  );
}

const typingPauseMillis = 250;

interface FiltersProps {
  /** The view whose query the fields are. */
  readonly path: string;
  readonly query: URLSearchParams;
  readonly fields: readonly FieldProps[];
  /** The label of a submit button. Without one, filters apply while the user types. */
  readonly submit?: string;
  readonly onSubmit?: () => void;
}

/** A form whose values are the query of the URL. */
export function Filters({ path, query, fields, submit, onSubmit }: FiltersProps): VNode {
  const formRef = useRef<HTMLFormElement>(null);
  const timerRef = useRef<number | undefined>(undefined);
  const appliedRef = useRef<string | undefined>(undefined);
  const search = query.toString();
  useLayoutEffect(() => {
    if (search === appliedRef.current) return; // The user may have typed more since.
    appliedRef.current = undefined;
    const wanted = new URLSearchParams(search);
    for (const field of formRef.current?.querySelectorAll<HTMLInputElement | HTMLSelectElement>("input, select") ?? []) {
      field.value = wanted.get(field.name) ?? "";
    }
  }, [search]);
  useEffect(() => () => clearTimeout(timerRef.current), []);
  const apply = (): void => {
    clearTimeout(timerRef.current);
    if (!formRef.current) return;
    const [entered, trimmed] = [new FormData(formRef.current), valuesOf(formRef.current)];
    // A user id that came from a link may begin or end with a space.
    const value = (name: string): string => (entered.get(name) === query.get(name) ? (query.get(name) ?? "") : trimmed(name));
    const url = href(path, Object.fromEntries(fields.map(({ name }) => [name, value(name)])));
    appliedRef.current = url.split("?")[1] ?? "";
    navigate(url, { replace: !submit });
  };
  return (
    <form
      ref={formRef}
      class="filters"
      role="search"
      onInput={() => {
        clearTimeout(timerRef.current);
        if (!submit) timerRef.current = setTimeout(apply, typingPauseMillis);
      }}
      onSubmit={(event) => {
        event.preventDefault();
        apply();
        onSubmit?.();
      }}
    >
      {fields.map((field) => <Field key={field.name} {...field} />)}
      <button type="submit" class="primary" hidden={!submit}>{submit ?? "Apply"}</button>
    </form>
  );
}

/** The double click or the held Enter that has opened a dialog must not confirm it too. */
function ignoreRepeat(event: MouseEvent | KeyboardEvent): void {
  const isRepeat = event instanceof KeyboardEvent ? event.repeat && event.key === "Enter" : event.detail > 1 && event.target instanceof HTMLButtonElement;
  if (isRepeat) event.preventDefault();
}

export function Dialog({ title, onClose, children }: { title: string; onClose: () => void; children: (close: () => void) => ComponentChildren }): VNode {
  const [dialog, setDialog] = useState<HTMLDialogElement | null>(null);
  const id = useId();
  useLayoutEffect(() => dialog?.showModal(), [dialog]);
  // The browser sends the close event only with its next frame. By then the user may have pressed the button
  // again, so closing is reported at once, and never by a dialog that has been removed.
  const close = (): void => {
    if (!dialog?.isConnected) return;
    dialog.close();
    onClose();
  };
  return (
    <dialog ref={setDialog} aria-labelledby={id} onCancel={close} onClose={close} onClick={ignoreRepeat} onKeyDown={ignoreRepeat}>
      <h2 id={id}>{title}</h2>
      {children(close)}
    </dialog>
  );
}

interface ActionProps {
  /** The text of the button, and of the one that confirms. */
  readonly label: string;
  /** What the button acts on, for screen readers, if the label is repeated in a list. */
  readonly target?: string;
  readonly title: string;
  readonly look?: "danger" | "primary";
  readonly small?: boolean;
  /** Performs the action and returns what to report. */
  readonly perform: (value: Values) => Promise<string>;
  readonly onDone?: () => void;
  /** The consequences, and any fields. */
  readonly children: ComponentChildren;
}

/** A button that acts after a confirmation. */
export function ActionButton(props: ActionProps): VNode {
  const { label, target, look, small } = props;
  const [open, setOpen] = useState(false);
  return (
    <>
      <button type="button" class={`${look ?? ""} ${small ? "small" : ""}`} aria-label={target && `${label} ${target}`} aria-haspopup="dialog" onClick={() => setOpen(true)}>{label}</button>
      {open && <Dialog title={props.title} onClose={() => setOpen(false)}>{(close) => <Confirmation {...props} close={close} />}</Dialog>}
    </>
  );
}

export function Confirmation({ label, look, perform, onDone, close, children }: Omit<ActionProps, "title"> & { close: () => void }): VNode {
  const { notify } = useSession();
  const action = useAction();
  const confirm = (value: Values): void => action.run(async () => {
    const result = await perform(value);
    close();
    notify(result);
    onDone?.();
  });
  return (
    <Form onValues={confirm}>
      {children}
      <FormError error={action.error} />
      <div class="buttons end">
        <button type="button" onClick={close}>Cancel</button>
        <button type="submit" class={look === "danger" ? "primary danger" : "primary"} aria-busy={action.busy}>{label}</button>
      </div>
    </Form>
  );
}

/** Splits a list that is separated by commas or line breaks. */
export function splitList(text: string): string[] {
  return text.split(/[,\n]/).map((item) => item.trim()).filter(Boolean);
}
