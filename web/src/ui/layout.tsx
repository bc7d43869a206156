/** The building blocks of every page. */

import type { ComponentChildren } from "preact";
import { useEffect } from "preact/hooks";
import { href, segments } from "../lib/router";
import { type Text, t, translate } from "../lib/text";
import { Icon, type IconName } from "./icon";
import { Message } from "./message";

interface Parent {
  children?: ComponentChildren;
}

export function PageHeader({ title, lead, children }: Parent & { title: string; lead?: ComponentChildren }) {
  useEffect(() => {
    document.title = `${title} · Kajitori`;
  }, [title]);
  return (
    <div class="page-header">
      <div>
        <h1>{title}</h1>
        {lead && <p class="lead">{lead}</p>}
      </div>
      <div class="buttons">{children}</div>
    </div>
  );
}

export function Card({ title, aside, children }: Parent & { title: string; aside?: ComponentChildren }) {
  return (
    <section class="card">
      <div class="card-header">
        <h2>{title}</h2>
        {aside}
      </div>
      {children}
    </section>
  );
}

export function Empty({ icon, title, children }: Parent & { icon: IconName; title: string }) {
  return (
    <div class="empty">
      <Icon name={icon} />
      <strong>{title}</strong>
      {children && <p>{children}</p>}
    </div>
  );
}

export interface Tab {
  label: string;
  url: string;
  current: boolean;
}

export function Tabs({ label, tabs }: { label: string; tabs: Tab[] }) {
  return (
    <nav class="tabs" aria-label={label}>
      {tabs.map((tab) => (
        <a key={tab.label} href={tab.url} aria-current={tab.current ? "page" : undefined}>
          {tab.label}
        </a>
      ))}
    </nav>
  );
}

interface View {
  path: string;
  label: string;
  content: ComponentChildren;
}

/** A page whose second path segment chooses one of its views. */
export function TabbedPage({ title, lead, views }: { title: string; lead: string; views: View[] }) {
  const [page = "", chosen = ""] = segments();
  return (
    <div class="page">
      <PageHeader title={title} lead={lead} />
      <Tabs
        label={t("Views", "表示")}
        tabs={views.map(({ path, label }) => ({
          label,
          url: href(path ? [page, path] : [page]),
          current: path === chosen,
        }))}
      />
      {views.find(({ path }) => path === chosen)?.content}
    </div>
  );
}

/** A box that scrolls, also by keyboard. */
export function Scroller({ label, class: name = "", children }: Parent & { label: string; class?: string }) {
  return (
    // biome-ignore lint/a11y/noNoninteractiveTabindex: only a focusable box scrolls by keyboard
    // biome-ignore lint/a11y/useSemanticElements: a fieldset is for form controls
    <div class={`scroller ${name}`} role="group" aria-label={label} tabIndex={0}>
      {children}
    </div>
  );
}

/** A short table. The first cell of a row identifies it. */
export function Table({ head, rows }: { head: string[]; rows: ComponentChildren[][] }) {
  return (
    <table class="plain">
      <thead>
        <tr>
          {head.map((name) => (
            <th key={name} scope="col">
              {name}
            </th>
          ))}
        </tr>
      </thead>
      <tbody>
        {rows.map((cells, row) => (
          <tr key={row}>
            {cells.map((cell, column) => (
              <td key={head[column]}>{cell}</td>
            ))}
          </tr>
        ))}
      </tbody>
    </table>
  );
}

/** Names and their values, without the empty ones. */
export function FactList({ facts }: { facts: [name: string, value: string][] }) {
  return (
    <dl class="facts">
      {facts.map(
        ([name, value]) =>
          value && (
            <div key={name}>
              <dt>{name}</dt>
              <dd>{value}</dd>
            </div>
          ),
      )}
    </dl>
  );
}

export function Notes({ notes }: { notes: Text[] }) {
  if (notes.length === 0) return null;
  return (
    <ul class="notes">
      {[...new Set(notes.map(translate))].map((note) => (
        <li key={note}>
          <Message text={note} />
        </li>
      ))}
    </ul>
  );
}
