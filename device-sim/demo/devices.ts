// The names say "demo", so that a user's rule for the location "Greenhouse" or for `freezer*` never acts on these devices.
const [GREENHOUSE, COLD_ROOM, PUMP_HOUSE] = ['Demo greenhouse', 'Demo cold room', 'Demo pump house'];
export const DEMO_DEVICES = {
  'demo-air': { label: 'Greenhouse air', location: GREENHOUSE },
  'demo-bed': { label: 'Tomato bed', location: GREENHOUSE },
  'demo-lamp': { label: 'Grow lamp', location: GREENHOUSE },
  'demo-fan': { label: 'Roof fan', location: GREENHOUSE },
  'demo-cold': { label: 'Cold room air', location: COLD_ROOM },
  'demo-door': { label: 'Delivery door', location: COLD_ROOM },
  'demo-cooler': { label: 'Cooling unit', location: COLD_ROOM },
  'demo-freezer': { label: 'Freezer', location: COLD_ROOM },
  'demo-meter': { label: 'Electricity meter', location: PUMP_HOUSE },
  'demo-floor': { label: 'Floor sensor', location: PUMP_HOUSE },
  'demo-pump': { label: 'Watering pump', location: PUMP_HOUSE },
} as const;
export type DemoDevice = keyof typeof DEMO_DEVICES;
export type DemoReadings = Record<DemoDevice, Record<string, number | boolean>>;

export const DEMO_PLUGS = ['demo-cooler', 'demo-lamp', 'demo-fan', 'demo-pump'] as const;
export type DemoPlug = (typeof DEMO_PLUGS)[number];

export const isPlug = (device: DemoDevice): device is DemoPlug => DEMO_PLUGS.some((plug) => plug === device);
export const dialectOf = (device: DemoDevice): 'tasmota' | 'zigbee2mqtt' =>
  isPlug(device) ? 'tasmota' : 'zigbee2mqtt';
