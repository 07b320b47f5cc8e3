import { badArguments } from '../../command-support/failure.ts';
import type { Call, CommandBody } from '../../command-support/session/command.ts';
import type { Session } from '../../command-support/session/session.ts';
import { headerFields, unsigned } from '../../command-support/terminal/answer.ts';
import { alarmName } from '../../proto/alarm-name.ts';
import { methods } from '../../proto/generated/descriptors.ts';
import {
  type AlarmResponse,
  AlarmRequest_AlarmAction as action,
  encodeAlarmResponse,
} from '../../proto/generated/etcdserverpb.ts';
import { formatId } from '../../proto/ids.ts';

export const alarm: CommandBody = {
  commands: [
    { name: 'disarm', about: 'Disarms all alarms', run: runDisarm },
    { name: 'list', about: 'Prints all alarms', run: runList },
  ],
};

async function runList({ args, session }: Call): Promise<void> {
  if (args.length > 0) throw badArguments('alarm list command accepts no arguments');
  const connection = await session.connect();
  show(
    session,
    await connection.call(methods.Maintenance.Alarm, { action: action.GET }, session.deadline),
  );
}

async function runDisarm({ args, session }: Call): Promise<void> {
  if (args.length > 0) throw badArguments('alarm disarm command accepts no arguments');
  const connection = await session.connect();
  const { deadline } = session;
  const { alarms } = await connection.call(
    methods.Maintenance.Alarm,
    { action: action.GET },
    deadline,
  );
  const ended: AlarmResponse['alarms'][number][] = [];
  for (const one of alarms) {
    const request = { action: action.DEACTIVATE, ...one };
    ended.push(...(await connection.call(methods.Maintenance.Alarm, request, deadline)).alarms);
  }
  show(session, { header: undefined, alarms: ended });
}

function show(session: Session, answer: AlarmResponse): void {
  const { header, alarms } = answer;
  const { isHex } = session;
  session.show({
    simple: () =>
      alarms.map(({ memberID, alarm: type }) => {
        const id = memberID === 0n ? '' : `memberID:${unsigned(memberID)} `;
        return `${id}alarm:${alarmName(type)}`;
      }),
    fields: () => [
      ...headerFields(header, isHex),
      ...alarms.flatMap(({ memberID, alarm: type }) => [
        `"MemberID" : ${isHex ? formatId(memberID) : unsigned(memberID)}`,
        `"AlarmType" : ${alarmName(type)}`,
        '',
      ]),
    ],
    json: { type: 'etcdserverpb.AlarmResponse', message: answer },
    protobuf: () => encodeAlarmResponse(answer),
  });
}
