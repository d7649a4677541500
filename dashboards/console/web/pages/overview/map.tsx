import type { Overview, PartState } from '../../../model/types.ts';
import { Card } from '../../components/index.ts';
import { useWidth } from '../../hooks.ts';
import { useIsDisconnected } from '../../live.ts';
import { type Box, curve, entryOf, exitOf, layoutMap, linkPath } from './map-layout.ts';
import {
  brokerText,
  devicesText,
  gatewayEdge,
  gatewayText,
  hintOf,
  isCutOff,
  linksOf,
  type NodeText,
  storeText,
} from './map-text.ts';

const NARROW_WIDTH = 190;
const TEXT_PX_PER_CHAR = 6.1;
const PADDING_PX = 14;

export function MeshMap({ overview }: { overview: Overview }) {
  const [box, width] = useWidth();
  const isStale = useIsDisconnected();
  return (
    <Card title="Mesh" hint={isStale ? 'Last known state' : hintOf(overview)}>
      <div class="card-body">
        <div class="map" id="map" ref={box} data-stale={isStale}>
          {width > 0 && <Drawing overview={overview} width={width} />}
        </div>
      </div>
    </Card>
  );
}

function Drawing({ overview, width }: { overview: Overview; width: number }) {
  const { brokers, gateways, store } = overview;
  const layout = layoutMap(width, brokers.length, gateways.length);
  const { isWide, hub } = layout;
  const brokerBox = (id: string): Box => layout.brokers[brokers.findIndex((broker) => broker.id === id)]!;
  const edge = (from: Box | undefined, to: Box | undefined, state: PartState) => {
    const path = curve(from ? exitOf(from, isWide) : hub, to ? entryOf(to, isWide) : hub, isWide);
    return (
      <>
        <path class="edge" d={path} data-state={state} />
        <path class="pulse" d={path} data-state={overview.readingsPerS > 0 ? state : 'down'} />
      </>
    );
  };
  return (
    // biome-ignore lint/a11y/useSemanticElements: SVG has no fieldset.
    <svg viewBox={`0 0 ${width} ${layout.height}`} height={layout.height} role="group" aria-label="Map of the mesh">
      {linksOf(brokers).map((link) => {
        const { path, label } = linkPath(brokerBox(link.a), brokerBox(link.b), isWide);
        return (
          <g key={`${link.a} ${link.b}`}>
            <title>{link.title}</title>
            <path class="edge link" d={path} data-state={link.state} />
            {label && (
              <>
                <text class="edge-label" x={label.x} y={label.y} text-anchor={label.anchor} data-state={link.state}>
                  {isWide ? link.label : link.narrowLabel}
                </text>
                <text class="edge-label" x={label.x} y={label.y + label.lineHeight} text-anchor={label.anchor}>
                  {isWide ? link.waiting : link.narrowWaiting}
                </text>
              </>
            )}
          </g>
        );
      })}
      {brokers.map(({ id, state }, index) => (
        <g key={id}>
          {edge(layout.devices, layout.brokers[index], state)}
          {gateways.length > 0 && edge(layout.brokers[index], undefined, state)}
        </g>
      ))}
      {gateways.map((row, index) => (
        <g key={row.id}>
          {edge(undefined, layout.gateways[index], gatewayEdge(row, 'brokerUp'))}
          {edge(layout.gateways[index], layout.store, store.state === 'down' ? 'down' : gatewayEdge(row, 'storeUp'))}
        </g>
      ))}
      {gateways.length > 0 && <circle class="hub" cx={hub.x} cy={hub.y} r="5" />}
      <MapNode box={layout.devices} text={devicesText(overview)} />
      {brokers.map((row, index) => (
        <MapNode key={row.id} box={layout.brokers[index]!} text={brokerText(row)} />
      ))}
      {gateways.map((row, index) => (
        <MapNode key={row.id} box={layout.gateways[index]!} text={gatewayText(row, isCutOff(overview, row.id))} />
      ))}
      <MapNode box={layout.store} text={storeText(overview)} />
    </svg>
  );
}

function MapNode({ box: { x, y, width, height }, text }: { box: Box; text: NodeText }) {
  const isNarrow = width < NARROW_WIDTH;
  const padding = isNarrow ? 9 : PADDING_PX;
  const left = x + padding;
  const room = Math.floor((width - 2 * padding) / TEXT_PX_PER_CHAR);
  const tag = (isNarrow ? text.narrowTag : text.tag) ?? (text.state === 'down' && !isNarrow ? 'down' : '');
  const [first, second] = isNarrow ? text.narrowLines : text.lines;
  const label = `${[text.name, text.state, text.tag].filter(Boolean).join(', ')}: ${text.lines.join(', ')}`;
  return (
    // biome-ignore lint/a11y/noInteractiveElementToNoninteractiveRole: an SVG group is not interactive.
    <g class="node" role="img" aria-label={label} data-state={text.state} data-tag={text.tag}>
      <rect x={x + 0.5} y={y + 0.5} width={width - 1} height={height - 1} rx="10" />
      <rect class="bar" x={x + 0.5} y={y + 12} width="4" height={height - 24} rx="2" />
      <text class={isNarrow ? 'name narrow' : 'name'} x={left} y={y + 24}>
        {cut(text.name, Math.max(4, Math.floor(room * 0.85) - tag.length))}
      </text>
      <text class="tag" x={x + width - (isNarrow ? 6 : 11)} y={y + 23}>
        {tag}
      </text>
      <text x={left} y={y + 43}>
        {cut(first, room)}
      </text>
      <text x={left} y={y + 59}>
        {cut(second, room)}
      </text>
    </g>
  );
}

function cut(text: string, length: number): string {
  return text.length <= length ? text : `${text.slice(0, Math.max(1, length - 1))}…`;
}
