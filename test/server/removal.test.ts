import { describe, expect, it } from 'vitest';
import type { NodeView } from '../../core/operations/node-api.ts';
import { checkRemoval } from '../../server/removal.ts';
import { ROLES } from '../../server/roles.ts';

const OFFLINE = { online: false, history: undefined };

function site(nodes: readonly Partial<NodeView>[]): NodeView[] {
  const healthy = { hostname: '', address: '', online: true, raft: 'voter', history: 'complete' } as const;
  return nodes.map((more, at) => ({ name: `node-${at + 1}`, roles: [...ROLES], ...healthy, ...more }));
}

describe('checkRemoval', () => {
  it('allows a dead node that the others can do without', () => {
    expect(() => checkRemoval(site([OFFLINE, {}, {}]), ['node-1'], false)).not.toThrow();
    expect(() => checkRemoval(site([{ ...OFFLINE, raft: 'learner' }, {}]), ['node-1'], false)).not.toThrow();
  });

  it.each([
    ['still online', [{}, {}, {}]],
    ['no Raft quorum', [OFFLINE, { raft: 'learner' }]],
    ['the only copy', [OFFLINE, { history: 'copying' }, { history: 'copying' }]],
  ] as const)('needs --force: %s', (reason, nodes) => {
    expect(() => checkRemoval(site(nodes), ['node-1'], false)).toThrow(reason);
    expect(() => checkRemoval(site(nodes), ['node-1'], true)).not.toThrow();
  });

  it('returns the risks that --force accepts', () => {
    expect(checkRemoval(site([OFFLINE, {}, {}]), ['node-1'], true)).toEqual([]);
    expect(checkRemoval(site([OFFLINE, { raft: 'learner', history: 'copying' }]), ['node-1'], true)).toEqual([
      expect.stringContaining('may lack the last changes to rules and settings'),
      'node-1 may hold the only copy of some readings.',
    ]);
  });

  it.each([
    ['no broker left', [{}], 'node-1'],
    ['remove all nodes but one', [OFFLINE, OFFLINE, {}], 'node-1'],
    ['the nodes are node-1, node-2', [{}, {}], 'attic'],
  ] as const)('refuses even with --force: %s', (reason, nodes, name) => {
    expect(() => checkRemoval(site(nodes), [name], true)).toThrow(reason);
  });
});
