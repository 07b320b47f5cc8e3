import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { ShownMember, Trouble } from './member-page-data.ts';
import { verdictOf } from './verdict.ts';

/** `m1` serves the page; `!` marks an unreachable member, `*` the leader, `+` a learner. */
function told(members: string, refusesWrites = false, troubles: Trouble[] = []): string {
  const shown = members.split(' ').map((text): ShownMember => {
    const name = text.replaceAll(/\W/g, '');
    return {
      id: name,
      name,
      isSelf: name === 'm1',
      isLeader: text.includes('*'),
      isLearner: text.includes('+'),
      ...(!text.includes('!') && { answersSinceMs: 1 }),
      clientUrls: [],
      peerUrls: [],
    };
  });
  const { tone, title, detail } = verdictOf({ members: shown, refusesWrites, troubles });
  return `${tone}: ${title}. ${detail}`;
}

test('the verdict summarizes the cluster in a sentence', () => {
  assert.equal(told('m1*'), 'well: Serving. This is the only member.');
  assert.equal(
    told('m1* m2 m3'),
    'well: All 3 members answer. This member leads; writes continue if 1 fails.',
  );
  assert.equal(
    told('m1* m2'),
    'well: All 2 members answer. This member leads; writes stop if one fails.',
  );
  assert.equal(
    told('m1 m2* m3'),
    'well: All 3 members answer. m2 leads; writes continue if 1 fails.',
  );
  assert.equal(
    told('m1 m2* m3!'),
    'look: m3 does not answer. 2 of 3 voting members answer, m2 leads; writes stop if one more fails.',
  );
  assert.equal(
    told('m1 m2* m3! m4 m5'),
    'look: m3 does not answer. 4 of 5 voting members answer, m2 leads; writes continue if 1 more fails.',
  );
  assert.equal(
    told('m1* m2 m3 m4+!'),
    'look: m4 does not answer. 3 of 3 voting members answer, this member leads; writes continue if 1 more fails.',
  );
  assert.equal(
    told('m1 m2! m3!'),
    'broken: No leader: writes wait. 1 of 3 voting members answers, and 2 are needed. Start m2 and m3.',
  );
  assert.equal(
    told('m1 m2 m3*!'),
    'broken: No leader: writes wait. 2 of 3 voting members answer, which is enough: they should agree on one in a moment.',
  );
  assert.equal(
    told('m1*', true),
    'broken: Writes are refused. An alarm is active; this member leads.',
  );
});

test('the headline is the worst warning, and keeps the state of the cluster below it', () => {
  const trouble = (tone: Trouble['tone'], title: string) => ({
    tone,
    title,
    text: '',
    commands: [],
  });
  const [full, damaged] = [trouble('look', 'Nearly full'), trouble('broken', 'Damaged store')];
  assert.equal(told('m1*', false, [full]), 'look: Nearly full. Serving. This is the only member.');
  assert.match(told('m1* m2 m3!', false, [full]), /^look: m3 does not answer/);
  assert.match(told('m1* m2 m3!', false, [full, damaged]), /^broken: Damaged store. m3 does not/);
  assert.match(told('m1 m2! m3!', false, [damaged]), /^broken: No leader/);
});
