apiVersion: v2
name: wkim
description: A libwkim instant messaging cluster
version: 0.11.0
