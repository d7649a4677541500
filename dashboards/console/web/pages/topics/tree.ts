export interface Branch<Row> {
  /** The topic up to this level. */
  path: string;
  /** One topic level, or several collapsed if there is no branching. */
  name: string;
  /** The topic that ends here. */
  row?: Row;
  /** The topics at and below this level. */
  rows: Row[];
  children: Branch<Row>[];
}

const COLLATOR = new Intl.Collator('en', { numeric: true });

export function treeOf<Row extends { topic: string }>(rows: readonly Row[], depth = 0): Branch<Row>[] {
  const groups = Map.groupBy(rows, ({ topic }) => topic.split('/')[depth] as string);
  return [...groups]
    .sort(([one], [other]) => COLLATOR.compare(one, other))
    .map(([, group]) => {
      const split = group.map(({ topic }) => topic.split('/'));
      const first = split[0] as string[];
      let end = depth + 1;
      while (end < first.length && split.every((levels) => levels[end] === first[end])) end++;
      const path = first.slice(0, end).join('/');
      const row = group.find(({ topic }) => topic === path);
      const children = treeOf(
        group.filter((each) => each !== row),
        end,
      );
      return { path, name: first.slice(depth, end).join('/'), ...(row && { row }), rows: group, children };
    });
}

const INTERNAL_KINDS = new Set([
  'decoded',
  'health',
  'linkgap',
  'access',
  'removed',
  'deadletter',
  'time',
  'now',
  'sync',
  '$secrets',
]);

/** Whether Lattice publishes a topic for its own use. `parts` are the ids of the brokers and gateways. */
export function isInternal(topic: string, parts: readonly string[]): boolean {
  const [root, version, , sender = '', kind = ''] = topic.split('/');
  if (version !== 'v1') return false;
  return root === 'lattice' || (root === 'mesh' && (parts.includes(sender) || INTERNAL_KINDS.has(kind)));
}
