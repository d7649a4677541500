import { useEffect, useRef, useState } from 'preact/hooks';
import type { TopicsView } from '../../../feed/topic-watches.ts';
import { api, queryString } from '../../api.ts';
import { Card, Empty, Loaded } from '../../components/index.ts';
import { count } from '../../format.ts';
import { useResource } from '../../hooks.ts';
import { useOverview } from '../../live.ts';
import { setParams, useUrl } from '../../router.ts';
import { Branches } from './branches.tsx';
import { Inputs } from './inputs.tsx';
import { Message } from './message.tsx';
import { isInternal, treeOf } from './tree.ts';

const REFRESH_MS = 1_000;

export function Topics() {
  const params = useUrl().searchParams;
  const filter = params.get('filter') || '#';
  const topic = params.get('topic') ?? undefined;
  const [typed, setTyped] = useState(filter);
  useEffect(() => setTyped(filter), [filter]);
  const resource = useResource(
    filter,
    async (signal) => ({
      ...(await api<TopicsView>(`/api/topics${queryString({ filter, topic })}`, { signal })),
      topic,
    }),
    REFRESH_MS,
  );
  const { data } = resource;
  const row = data?.topics.find((each) => each.topic === data.topic);
  const { brokers = [], gateways = [] } = useOverview() ?? {};
  const parts = [...brokers, ...gateways].map(({ id }) => id);
  const showsAll = filter !== '#' || params.has('internal');
  const topics =
    data?.topics.filter((each) => showsAll || each.topic === topic || !isInternal(each.topic, parts)) ?? [];
  const toggle = filter === '#' && (
    <button type="button" class="quiet" onClick={() => setParams({ internal: showsAll ? undefined : '1' })}>
      {showsAll ? 'Hide' : 'Show'} Lattice's own topics
    </button>
  );
  const detail = useRef<HTMLDivElement>(null);
  const select = (selected: string): void => {
    setParams({ topic: selected }, { replace: true });
    resource.reload();
    // Scrolls the message into view, since on a phone it is below the topic tree.
    detail.current?.scrollIntoView({ block: 'nearest' });
  };
  const submit = (event: Event): void => {
    event.preventDefault();
    setParams({ filter: typed === '#' ? undefined : typed, topic: undefined });
  };
  const form = (
    <form class="actions" onSubmit={submit}>
      <input
        aria-label="Topic filter"
        autocapitalize="none"
        spellcheck={false}
        value={typed}
        onInput={(event) => setTyped(event.currentTarget.value)}
      />
      <button type="submit" class="quiet">
        Watch
      </button>
    </form>
  );
  return (
    <>
      <div class="page-head">
        <p class="hint">Retained and live messages that your account may read.</p>
        <div class="actions">{form}</div>
      </div>
      <Inputs hasRules />
      <div class="columns topic-columns">
        <Card title="Topic tree" id="topic-tree" actions={toggle}>
          <Loaded resource={resource}>
            {(view) => (
              <div class="card-body">
                {notesOf(view).map((note) => (
                  <p key={note} class="hint warning">
                    {note}
                  </p>
                ))}
                {topics.length === 0 && <p class="hint">No message on {filter} yet.</p>}
                <Branches branches={treeOf(topics)} selected={topic} onSelect={select} />
              </div>
            )}
          </Loaded>
        </Card>
        <div class="topic-message" ref={detail}>
          <Card title="Latest message" id="topic-message">
            {row && data?.message ? (
              <Message key={row.topic} row={row} message={data.message} />
            ) : (
              <Empty title="Select a topic to see its payload and how it is decoded." />
            )}
          </Card>
        </div>
      </div>
    </>
  );
}

function notesOf({ isConnected, refusal, isSampled, omitted }: TopicsView): string[] {
  return [
    !isConnected && 'Connecting to a broker…',
    refusal !== undefined && `The broker refused this filter: ${refusal}`,
    isSampled && 'There are too many messages to show all, so the counts are too low. Narrow the filter.',
    omitted > 0 &&
      `${count(omitted)} messages were left out, because there are too many topics or a topic is too long. Narrow the filter.`,
  ].filter((note) => note !== false);
}
