apiVersion: v2
name: troop
description: An API gateway cluster that speaks the Admin API of Kong 3.9
type: application
version: 0.11.0
appVersion: 0.11.0
