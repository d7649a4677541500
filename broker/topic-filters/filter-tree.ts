/** Caches the last topic's split into levels, since one topic is matched against several trees in a row. */
let last = { topic: '', levels: [''] };

interface Node<V> {
  children: Map<string, Node<V>>;
  value: V | undefined;
}

/** A trie of filters or topics (MQTT 3.1.1, 4.7). Lookup cost depends on the number of levels, not of entries. */
export class FilterTree<V extends NonNullable<unknown>> {
  readonly #root: Node<V> = createNode();

  get isEmpty(): boolean {
    return this.#root.children.size === 0;
  }

  get(filter: string): V | undefined {
    return this.#find(filter.split('/'))?.value;
  }

  ensure(filter: string, make: () => V): V {
    const node = this.#reach(filter);
    node.value ??= make();
    return node.value;
  }

  set(filter: string, value: V): void {
    this.#reach(filter).value = value;
  }

  delete(filter: string): void {
    const levels = filter.split('/');
    const path: Node<V>[] = [this.#root];
    for (const level of levels) {
      const child = (path.at(-1) as Node<V>).children.get(level);
      if (child === undefined) return;
      path.push(child);
    }
    (path.at(-1) as Node<V>).value = undefined;
    for (let depth = levels.length; depth > 0; depth--) {
      const node = path[depth] as Node<V>;
      if (node.value !== undefined || node.children.size > 0) break;
      (path[depth - 1] as Node<V>).children.delete(levels[depth - 1] as string);
    }
  }

  match(topic: string, visit: (value: V) => void): void {
    if (topic !== last.topic) last = { topic, levels: topic.split('/') };
    const { levels } = last;
    const visitOne = (node: Node<V> | undefined): void => {
      if (node?.value !== undefined) visit(node.value);
    };
    const walk = (node: Node<V>, depth: number): void => {
      const wild = reachesWildcards(topic, depth);
      if (wild) visitOne(node.children.get('#'));
      if (depth === levels.length) {
        visitOne(node);
        return;
      }
      const exact = node.children.get(levels[depth] as string);
      if (exact !== undefined) walk(exact, depth + 1);
      const any = wild ? node.children.get('+') : undefined;
      if (any !== undefined) walk(any, depth + 1);
    };
    walk(this.#root, 0);
  }

  /** Whether another filter in the tree covers this one; see filterCovers. */
  isCovered(filter: string): boolean {
    const levels = filter.split('/');
    const self = this.#find(levels);
    const isOther = (node: Node<V> | undefined): boolean => node?.value !== undefined && node !== self;
    const search = (node: Node<V>, depth: number): boolean => {
      const wild = reachesWildcards(filter, depth);
      if (wild && isOther(node.children.get('#'))) return true;
      if (depth === levels.length) return isOther(node);
      const level = levels[depth] as string;
      if (level === '#') return false;
      const exact = node.children.get(level);
      if (exact !== undefined && search(exact, depth + 1)) return true;
      const any = wild && level !== '+' ? node.children.get('+') : undefined;
      return any !== undefined && search(any, depth + 1);
    };
    return search(this.#root, 0);
  }

  /** Visits the other filters that this one covers, except those that a visited `#` filter also covers. */
  visitCovered(filter: string, visit: (value: V) => void): void {
    const levels = filter.split('/');
    const self = this.#find(levels);
    const visitOther = (node: Node<V>): void => {
      if (node.value !== undefined && node !== self) visit(node.value);
    };
    const visitAll = (node: Node<V>, depth: number): void => {
      const rest = node.children.get('#');
      if (rest?.value !== undefined && rest !== self) {
        visit(rest.value);
        return;
      }
      visitOther(node);
      for (const [level, child] of node.children) if (reachesWildcards(level, depth)) visitAll(child, depth + 1);
    };
    const walk = (node: Node<V>, depth: number): void => {
      const level = levels[depth];
      if (level === undefined) {
        visitOther(node);
      } else if (level === '#') {
        visitAll(node, depth);
      } else if (level === '+') {
        for (const [name, child] of node.children) {
          if (name !== '#' && reachesWildcards(name, depth)) walk(child, depth + 1);
        }
      } else {
        const child = node.children.get(level);
        if (child !== undefined) walk(child, depth + 1);
      }
    };
    walk(this.#root, 0);
  }

  /** The reverse of `match`, for a tree keyed by topics: the values of the topics that a filter matches. */
  matchedBy(filter: string): Generator<V> {
    return walkTopics(this.#root, filter.split('/'), 0);
  }

  #reach(filter: string): Node<V> {
    let node = this.#root;
    for (const level of filter.split('/')) node = node.children.getOrInsertComputed(level, createNode<V>);
    return node;
  }

  #find(levels: readonly string[]): Node<V> | undefined {
    let node: Node<V> | undefined = this.#root;
    for (const level of levels) node = node?.children.get(level);
    return node;
  }
}

function* walkTopics<T>(node: Node<T>, levels: string[], depth: number): Generator<T> {
  const level = levels[depth];
  if (level === undefined) {
    if (node.value !== undefined) yield node.value;
    return;
  }
  if (level === '#') {
    yield* everything(node, depth);
    return;
  }
  if (level === '+') {
    for (const [name, child] of node.children) {
      if (reachesWildcards(name, depth)) yield* walkTopics(child, levels, depth + 1);
    }
    return;
  }
  const child = node.children.get(level);
  if (child !== undefined) yield* walkTopics(child, levels, depth + 1);
}

function* everything<T>(node: Node<T>, depth: number): Generator<T> {
  if (node.value !== undefined) yield node.value;
  for (const [name, child] of node.children) {
    if (reachesWildcards(name, depth)) yield* everything(child, depth + 1);
  }
}

function createNode<V>(): Node<V> {
  return { children: new Map(), value: undefined };
}

/** A first-level wildcard does not match topics that begin with $ [MQTT-4.7.2-1]. */
function reachesWildcards(text: string, depth: number): boolean {
  return depth > 0 || !text.startsWith('$');
}
