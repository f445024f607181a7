import type { ReactNode } from 'react';
import { post } from '../lib/api';
import { t } from '../lib/preferences';
import { PERSON, useProfile } from '../lib/profiles';
import { Action } from '../ui/Action';
import { Failure } from '../ui/feedback';
import { Card, Facts } from '../ui/layout';
import { channelKey, type ChannelKey } from '../ui/values';

/** The avatar is shown as text: loading a user's URL would tell them the operator's address. */
export function ProfileCard({ of }: { of: ChannelKey }): ReactNode {
  const { data: profile, error } = useProfile(of);
  if (!profile) return <Failure error={error} />;
  const { name, avatar, extra, name_locked = false } = profile;
  const labels = { name: t('Name', '名称'), avatar: t('Avatar', '头像'), locked: t('Name locked', '名称已锁定') };
  return (
    <Card
      title={t('Profile', '资料')}
      actions={
        <Action
          label={t('Edit profile', '修改资料')}
          grant="user:w"
          target={of.channel_id}
          effect={t(
            'Changes what other users see. Clients cannot change a locked name.',
            '修改其他用户看到的资料。名称锁定后，客户端无法修改。',
          )}
          fields={[
            { name: 'name', label: labels.name, defaultValue: name },
            { name: 'avatar', label: labels.avatar, defaultValue: avatar },
            { name: 'name_locked', label: labels.locked, type: 'checkbox', defaultChecked: name_locked },
          ]}
          run={(values) =>
            post('profile/set', {
              ...(of.channel_type === PERSON ? { uid: of.channel_id } : channelKey(of)),
              // A field that was set no longer follows the user's JWT, so an untouched one is left out.
              ...((values.name !== name || 'name_locked' in values) && { name: values.name }),
              ...(values.avatar !== avatar && { avatar: values.avatar }),
              name_locked: 'name_locked' in values,
            })
          }
        />
      }
    >
      <Facts
        items={[
          [labels.name, name && <bdi>{name}</bdi>],
          [labels.locked, name_locked ? t('Yes', '是') : t('No', '否')],
          [labels.avatar, avatar],
          [t('Extra', '扩展信息'), extra],
        ]}
      />
    </Card>
  );
}
