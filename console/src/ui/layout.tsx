// Pages, cards, tabs and tables.

import type { ComponentChildren, VNode } from "preact";
import { useEffect, useState } from "preact/hooks";
import type { Paging } from "../api/hooks.ts";

interface SectionProps {
  readonly title: string;
  readonly lead?: ComponentChildren;
  readonly actions?: ComponentChildren;
  readonly children: ComponentChildren;
}

export function Page({ title, parent, lead, actions, children }: SectionProps & { parent?: { name: string; href: string } }): VNode {
  useEffect(() => {
    document.title = `${title} · Statuswire console`;
  }, [title]);
  return (
    <>
      <div class="head">
        <div>
          {parent && <a class="parent" href={parent.href}>{parent.name}</a>}
          <h1><bdi>{title}</bdi></h1>
          {lead && <p class="lead">{lead}</p>}
        </div>
        {actions && <div class="buttons">{actions}</div>}
      </div>
      {children}
    </>
  );
}

export function Card({ title, lead, actions, children }: SectionProps): VNode {
  return (
    <section class="card">
      <div class="head">
        <div>
          <h2><bdi>{title}</bdi></h2>
          {lead && <p class="hint">{lead}</p>}
        </div>
        {actions && <div class="buttons">{actions}</div>}
      </div>
      {children}
    </section>
  );
}

export interface Tab {
  readonly name: string;
  readonly href: string;
  readonly current: boolean;
}

export function Tabs({ label, tabs }: { label: string; tabs: readonly Tab[] }): VNode {
  return (
    <nav class="tabs" aria-label={label}>
      {tabs.map(({ name, href, current }) => <a key={name} href={href} aria-current={current ? "page" : undefined}>{name}</a>)}
    </nav>
  );
}

export interface Column<T> {
  readonly name: string;
  readonly render: (row: T) => ComponentChildren;
  readonly kind?: "number" | "short" | "wide" | "actions";
}

/** False leaves a column out. */
type Columns<T> = readonly (Column<T> | false)[];

const shown = <T,>(columns: Columns<T>): Column<T>[] => columns.filter((column) => column !== false);

interface TableProps<T> {
  readonly label: string;
  readonly rows: readonly T[];
  readonly rowKey: (row: T) => string | number;
  readonly columns: Columns<T>;
}

/** A table whose rows become lists of labelled values on a narrow screen. */
export function Table<T>({ label, rows, rowKey, columns }: TableProps<T>): VNode {
  return <TableFrame label={label} columns={columns}>{rows.map((row) => <Row key={rowKey(row)} columns={columns} row={row} />)}</TableFrame>;
}

/** A Table whose caller arranges the rows. */
export function TableFrame<T>({ label, columns, children }: { label: string; columns: Columns<T>; children: ComponentChildren }): VNode {
  return (
    <table aria-label={label}>
      <thead>
        <tr>{shown(columns).map(({ name, kind }) => <th key={name} scope="col" class={kind}><span>{name}</span></th>)}</tr>
      </thead>
      <tbody>{children}</tbody>
    </table>
  );
}

interface RowProps<T> {
  readonly columns: Columns<T>;
  /** Indents the row under the one before it. */
  readonly nested?: boolean;
}

export function Row<T>({ columns, nested, row }: RowProps<T> & { row: T }): VNode {
  return <tr class={nested ? "nested" : undefined}>{shown(columns).map(({ name, kind, render }) => <td key={name} class={kind} data-label={name}><div>{render(row)}</div></td>)}</tr>;
}

/** A row with one text across all columns. */
export function NoteRow<T>({ columns, nested, children }: RowProps<T> & { children: ComponentChildren }): VNode {
  return <tr class={nested ? "note nested" : "note"}><td colSpan={shown(columns).length}><div>{children}</div></td></tr>;
}

/** Uses aria-disabled, because a disabled button would lose the keyboard's focus. */
export function Pager({ paging: { page, next, previous } }: { paging: Paging }): VNode | null {
  // Once shown it stays, also while the first page loads again.
  const [needed, setNeeded] = useState(false);
  if (!needed && (next || previous)) setNeeded(true);
  if (!needed) return null;
  return (
    <div class="pager">
      <span aria-live="polite">Page {page}</span>
      <button type="button" class="small" aria-disabled={!previous} onClick={previous}>Previous</button>
      <button type="button" class="small" aria-disabled={!next} onClick={next}>Next</button>
    </div>
  );
}

/** Labelled values; those without a value are left out. */
export function Facts({ facts }: { facts: Readonly<Record<string, ComponentChildren>> }): VNode {
  return (
    <dl class="facts">
      {Object.entries(facts).filter(([, value]) => value || value === 0).map(([name, value]) => <div key={name}><dt>{name}</dt><dd>{value}</dd></div>)}
    </dl>
  );
}
