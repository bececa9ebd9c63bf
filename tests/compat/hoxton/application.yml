# The settings of both applications. They are the same for a Eureka server, Spring's authorization server and Zipkin, whose
# addresses come from the environment.
eureka:
  client:
    service-url:
      defaultZone: ${EUREKA}/eureka/
    registry-fetch-interval-seconds: 1
  instance:
    hostname: 127.0.0.1
spring:
  zipkin:
    base-url: ${ZIPKIN}
    discovery-client-enabled: false
  sleuth:
    sampler:
      probability: 1
server:
  address: 127.0.0.1
---
spring:
  profiles: provider
  application:
    name: provider
security:
  oauth2:
    client:
      client-id: provider
      client-secret: provider-secret
    resource:
      token-info-uri: ${AUTHORIZATION_SERVER}/oauth/check_token
---
spring:
  profiles: consumer
  application:
    name: consumer
security:
  oauth2:
    client:
      client-id: consumer
      # Spring does not encode these characters for HTTP Basic.
      client-secret: "c0n+sumer%41=="
      grant-type: client_credentials
      access-token-uri: ${AUTHORIZATION_SERVER}/oauth/token
feign:
  hystrix:
    enabled: true
hystrix.command.default.execution.isolation.thread.timeoutInMilliseconds: 30000
ribbon:
  ServerListRefreshInterval: 1000
  ReadTimeout: 10000
