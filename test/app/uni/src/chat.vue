<!-- #/?uid=anna&peer=ben -->
<template>
  <view>
    <view id="state">{{ state }}</view>
    <view v-for="(line, i) in lines" :key="i" class="line">{{ line }}</view>
    <input id="draft" v-model="draft" :maxlength="-1">
    <button id="send" @click="send">Send</button>
    <button id="attach" @click="attach">Attach</button>
  </view>
</template>

<script setup>
import { onLoad } from '@dcloudio/uni-app';
import { ref } from 'vue';
import { install, uniPlatform } from 'wkim-client';
import * as sdk from 'wukongimjssdk';

const [state, draft, lines] = [ref(''), ref(''), ref([])];
const shown = new Map();
let chat, channel;

async function show(message) {
  const key = message.send ? message.clientMsgNo : message.messageID;
  const text = message.content.url ? await chat.fileUrl(channel, message.content.url) : message.content.text ?? 'a file';
  shown.set(key, `${message.fromUID}: ${text}`);
  lines.value = [...shown.values()];
}

onLoad(async ({ uid, peer }) => {
  channel = new sdk.Channel(peer, sdk.ChannelTypePerson);
  chat = install(sdk, {
    url: 'http://127.0.0.1:5400',
    uid,
    token: `t-${uid}-1`,
    platform: uniPlatform(uni.request),
    store: { getItem: uni.getStorageSync, setItem: uni.setStorageSync, removeItem: uni.removeStorageSync },
  });
  chat.on('connection', (connection) => { state.value = connection.state; });
  chat.im.chatManager.addMessageListener(show);
  (await chat.im.chatManager.syncMessages(channel, new sdk.SyncOptions())).forEach(show);
});

function send() {
  chat.im.chatManager.send(new sdk.MessageText(draft.value), channel);
  draft.value = '';
}

function attach() {
  const { buffer } = Uint8Array.of(0, 255, 128);
  const file = { size: buffer.byteLength, type: 'image/png', arrayBuffer: async () => buffer };
  chat.im.chatManager.send(new sdk.MessageImage(file, 1, 1), channel);
}
</script>
