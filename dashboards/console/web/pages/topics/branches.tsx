import { useState } from 'preact/hooks';
import type { TopicsView } from '../../../feed/topic-watches.ts';
import { Badge } from '../../components/index.ts';
import { count } from '../../format.ts';
import type { Branch } from './tree.ts';

export type Topic = TopicsView['topics'][number];

interface Selection {
  selected: string | undefined;
  onSelect: (topic: string) => void;
}

/** Branches with more topics than this start collapsed. */
const OPEN_TOPICS_MAX = 12;

export function Branches({ branches, ...selection }: Selection & { branches: Branch<Topic>[] }) {
  return (
    <ul class="topic-tree">
      {branches.map((branch) => (
        <li key={branch.path}>
          {branch.row && <Leaf name={branch.name} row={branch.row} {...selection} />}
          {branch.children.length > 0 && <Fork branch={branch} isAlone={branches.length === 1} {...selection} />}
        </li>
      ))}
    </ul>
  );
}

function Fork({
  branch: { name, rows, children },
  isAlone,
  ...selection
}: Selection & { branch: Branch<Topic>; isAlone: boolean }) {
  const [isOpen, setIsOpen] = useState(
    isAlone || rows.length <= OPEN_TOPICS_MAX || rows.some(({ topic }) => topic === selection.selected),
  );
  const stored = rows.filter(({ input }) => input).length;
  return (
    <>
      <button type="button" aria-expanded={isOpen} onClick={() => setIsOpen(!isOpen)}>
        <b>{name}/</b>
        <span class="hint">
          {count(rows.length)} topics{stored > 0 && `, ${count(stored)} stored`}
        </span>
      </button>
      {isOpen && <Branches branches={children} {...selection} />}
    </>
  );
}

function Leaf({ name, row, selected, onSelect }: Selection & { name: string; row: Topic }) {
  return (
    <button type="button" aria-current={row.topic === selected} onClick={() => onSelect(row.topic)}>
      <b>{name || '(empty)'}</b>
      {row.input && <Badge tone="ok">Stored</Badge>}
      <code>{row.preview}</code>
    </button>
  );
}
