apiVersion: v2
name: muster
description: A cluster of muster, a service registry for clients of Nacos and Eureka
type: application
version: 0.8.0
appVersion: 0.8.0
