import { expect, test } from 'vitest';
import { mapSeries } from '../../../../core/inputs/data-files/influx-series.ts';
import { parseSeriesKey, type SeriesKey } from '../../../../core/inputs/line-protocol/index.ts';

// biome-ignore format: one case per line
test.each<[string, string, string, Parameters<typeof mapSeries>[1]?]>([
  ['temperature,sensor=x', 'value', 'x temperature'],
  ['Temperature,room=hall,sensor=dht22,unit=F', 'value', 'hall.dht22 temperature F'],
  ['temperature,sensor=x', 'fahrenheit', 'x temperature fahrenheit'],
  ['temperature,sensor=x', 'max', 'x temperature_max'],
  ['soil,sensor=x', 'value', 'x soil'],
  ['climate,device_id=a1,room=hall', 'Humidity', 'a1 humidity'],
  ['climate,device_id=a1,room=hall', 'co2', 'hall co2', { deviceTags: ['room'] }],
  ['sensors,node=n1,type=humidity', 'value', 'n1 humidity'],
  ['sensors,kind=level,node=n1', 'value', 'n1 level', { metricTag: 'kind' }],
  ['mqtt_consumer,host=pi,topic=zigbee2mqtt/hall', 'temperature', 'hall temperature'],
  ['mqtt_consumer,host=pi,topic=tele/plug/SENSOR', 'ENERGY_Power', 'plug ENERGY_Power'],
  ['mqtt_consumer,host=pi,topic=farm/barn/humidity', 'value', 'farm.barn humidity'],
  ['mqtt_consumer,host=pi,topic=mote/sensor/level/state', 'value', 'mote level'],
  ['°F,domain=sensor,entity_id=living_room_dew_point', 'value', 'living_room dew_point °F'],
  ['°C,domain=sensor,entity_id=x', 'value', 'x temperature °C'],
  ['kWh,domain=sensor,entity_id=house_power', 'value', 'house_power energy kWh'],
  ['%,domain=sensor,entity_id=tank', 'value', 'tank value %'],
  ['sensor__humidity,domain=sensor,entity_id=bath', 'value', 'bath humidity'],
  ['°C,domain=sensor,entity_id=x', 'friendly_name_str', 'x friendly_name_str attribute'],
  ['climate.hall,domain=climate,entity_id=hall', 'current_temperature', 'hall temperature'],
  ['climate.hall,domain=climate,entity_id=hall', 'temperature', 'hall temperature attribute'],
  ['switch.pump,domain=switch,entity_id=pump', 'state', 'pump state'],
  ['greenhouse', 'humidity', 'greenhouse humidity'],
  ['cold_room_temperature', 'value', 'cold_room temperature'],
  ['barn/north/temperature', 'value', 'barn.north temperature'],
  ['tank', 'value', 'tank value'],
])('%s %s is %s', (key, field, expected, chosen = {}) => {
  const { device, metric, unit, isAttribute } = mapSeries({ ...(parseSeriesKey(key) as SeriesKey), field }, chosen);
  expect([device, metric, unit, isAttribute && 'attribute'].filter(Boolean).join(' ')).toBe(expected);
});
